// SPDX-License-Identifier: Apache-2.0
import Glibc
import TestSupport
import Testing

@testable import Gateway

struct StateFileTests {
  @Test func aLeftoverDraftIsNeitherFollowedNorReused() throws {
    let folder = try TestDirectory()
    let file = StateFile(path: "\(folder.path)/state")
    let other = try folder.write("other", "kept", mode: 0o644)
    try #require(symlink(other, file.path + ".new") == 0)
    try file.replace(with: [Array("a".utf8), Array("b".utf8)])
    #expect(folder.read("state") == "ab" && folder.read("other") == "kept")
    var status = stat()
    try #require(lstat(file.path, &status) == 0)
    #expect(status.st_mode == S_IFREG | 0o600)
  }

  @Test func aReadStopsAtTheLimit() throws {
    let file = StateFile(path: "\(try TestDirectory().path)/state")
    let bytes: [UInt8] = (0..<40_000).map { UInt8(truncatingIfNeeded: $0) }
    try file.replace(with: [bytes])
    #expect(file.read(bytesMax: 50_000) == bytes)
    #expect(file.read(bytesMax: 20_001) == Array(bytes.prefix(20_001)))
  }
}
