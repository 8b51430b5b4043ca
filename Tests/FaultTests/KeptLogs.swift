// SPDX-License-Identifier: Apache-2.0
import Foundation
import RedisLab

extension LabLogs {
  private static let linesPrinted = 25

  /// Saves a test's failures and its processes' logs in `.build/fault-logs`, which the next run
  /// does not overwrite.
  ///
  /// - Returns: A report with the failures and the last lines of each log.
  func keep(testName: String, failures: [String]) -> String {
    let name = testName.filter { $0.isLetter || $0.isNumber }
    let directory = ".build/fault-logs/\(name)-\(getpid())-\(UInt16.random(in: 0...UInt16.max))"
    try? FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    func save(_ text: String, as file: String) {
      try? text.write(toFile: "\(directory)/\(file)", atomically: false, encoding: .utf8)
    }
    save(failures.map { "\($0)\n" }.joined(), as: "failures.txt")
    var lines = ["The failures and logs of '\(testName)' are in \(directory)."] + failures
    for (number, log) in all.enumerated() {
      save(log.text, as: "\(number)-\(log.name).log")
      let last = log.text.split(separator: "\n").suffix(Self.linesPrinted)
      lines += ["--- \(log.name), last \(last.count) lines:"] + last.map(String.init)
    }
    return lines.joined(separator: "\n")
  }
}
