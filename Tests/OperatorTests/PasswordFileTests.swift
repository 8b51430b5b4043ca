// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import TestSupport
import Testing

@testable import holdfast

struct PasswordFileTests {
  @Test(arguments: ["", "\n", "\r", "\r\n", "\nsecond\n", "\r\nsecond\r\n"])
  func thePasswordIsTheFirstLineInEveryEncoding(rest: String) throws {
    let folder = try TestDirectory()
    let marked = "\u{FEFF}pässword" + rest
    let units: [[UInt8]] = marked.utf16.map { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    let files: [[UInt8]] = [
      Array(("pässword" + rest).utf8), Array(marked.utf8), units.flatMap { $0 },
      units.flatMap { $0.reversed() },
    ]
    for bytes in files {
      let path = try folder.write("password", bytes: bytes)
      #expect(try Common.parse(["--password-file", path]).password() == "pässword")
    }
  }
}
