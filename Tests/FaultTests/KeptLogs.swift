// SPDX-License-Identifier: Apache-2.0
import Foundation
import RedisLab

extension LabLogs {
  private static let linesPrinted = 25

  /// Prints the last lines of every process's log and saves the full logs in `.build/fault-logs`.
  func report(testName: String) {
    guard !all.isEmpty else { return }
    let name = testName.filter { $0.isLetter || $0.isNumber }
    let folder = ".build/fault-logs/\(name)-\(getpid())-\(UInt16.random(in: 0...UInt16.max))"
    try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    var lines = ["The logs of '\(testName)' are in \(folder)."]
    for (number, log) in all.enumerated() {
      let file = "\(folder)/\(number)-\(log.name).log"
      try? log.text.write(toFile: file, atomically: false, encoding: .utf8)
      let last = log.text.split(separator: "\n").suffix(Self.linesPrinted)
      lines += ["--- \(log.name), last \(last.count) lines:"] + last.map(String.init)
    }
    print(lines.joined(separator: "\n"))
  }
}
