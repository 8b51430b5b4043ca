// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Doctor: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Check the deployment and recommend fixes.",
    discussion: """
      The daemon inspects every sentinel and Redis node with its own credentials, and reports any \
      check that it lacks permission for. It also states the pause to expect when a master fails.

      Exits with 0 if there is at most advice, 1 for warnings, and 2 for critical findings.
      """)

  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let unit = DaemonUnit(socket: common.path, shell: { Subprocess.shell($0) })
    let networks = unit?.allowedNetworks ?? []
    let words =
      ["HOLDFAST.DOCTOR"] + (unit?.stopMilliseconds.map { ["STOP", "\($0)"] } ?? [])
      + (networks.isEmpty ? [] : ["ALLOW"] + networks)
    let answer = try format.withProgress("Inspecting the sentinels and Redis nodes") {
      try common.ask(words, timeoutSeconds: 20, progress: $0)
    }
    var drawing = Drawing.forOutput
    drawing.columns = min(drawing.columns ?? 80, 100)
    let findings = (answer.elements ?? []).map { Fields($0) }
    format.print(answer, or: FindingList(drawing: drawing).text(findings))
    let codes = findings.map { $0.number("exit-code") }
    if let worst = codes.max(), worst > 0 { throw ExitCode(Int32(clamping: worst)) }
  }
}

/// Formats doctor's findings, which arrive sorted by severity.
struct FindingList {
  var drawing = Drawing()

  private static let tones: [String: Tone] = ["critical": .bad, "warning": .warning, "ok": .good]

  func text(_ rows: [Fields]) -> String {
    // These rows are not findings: they state the pause to expect and what was inspected.
    func isNote(_ row: Fields) -> Bool { ["pause", "asked"].contains(row.text("code")) }
    let notes = rows.filter(isNote).map { drawing.line($0.text("title"), indent: 0) }
    let findings = rows.filter { !isNote($0) }
    return findings.map(paragraph).joined() + summary(findings) + notes.joined()
  }

  private func paragraph(_ finding: Fields) -> String {
    let severity = finding.text("severity")
    let label = drawing.paint(drawing.padded(severity.uppercased(), 8), Self.tones[severity])
    let indent = String(repeating: " ", count: 10)
    return drawing.line(
      "\(label)  \(finding.text("subject")): \(finding.text("title"))", indent: 10)
      + drawing.line(
        indent + finding.text("advice") + " " + drawing.paint("[\(finding.text("code"))]", .dim),
        indent: 10) + "\n"
  }

  private func summary(_ findings: [Fields]) -> String {
    let severities = findings.map { $0.text("severity") }.filter { $0 != "ok" }
    guard !severities.isEmpty else { return drawing.paint("No problems found.", .good) + "\n" }
    let critical = severities.count { $0 == "critical" }
    let warnings = severities.count { $0 == "warning" }
    return "\(counted(critical, "critical problem")), \(counted(warnings, "warning")), "
      + "\(counted(severities.count - critical - warnings, "suggestion")).\n"
  }
}
