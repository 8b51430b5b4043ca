// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Doctor: Command {
  static let manual = Manual(
    abstract: "Checks the deployment, and says what to change and why.",
    discussion: """
      The daemon asks every sentinel and every node with its own credentials. It says what it was \
      not allowed to check. Exit status: 0 nothing to do or advice only, 1 warnings, 2 critical \
      findings.
      """)

  let common = Common()
  let format = JSONFlag()

  func run() throws {
    let networks = Self.allowedNetworks()
    let words =
      ["HOLDFAST.DOCTOR"] + (Self.stopMilliseconds().map { ["STOP", "\($0)"] } ?? [])
      + (networks.isEmpty ? [] : ["ALLOW"] + networks)
    let answer = try common.ask(words, timeoutSeconds: 20)
    if format.json {
      put(answer.json() + "\n")
    } else {
      show(FindingList(drawing: .forOutput).text((answer.elements ?? []).map { Fields($0) }))
    }
    let codes = (answer.elements ?? []).map { Fields($0).number("exit-code") }
    if let worst = codes.max(), worst > 0 { throw ExitCode(Int32(clamping: worst)) }
  }

  /// How long the daemon's unit lets it take to stop; nil where there is no limit, or no such unit.
  private static func stopMilliseconds() -> Int64? {
    // `busctl` prints `t 20000000`, in microseconds; `systemctl show` would print `20s`.
    let answer = Shell.output(
      "busctl get-property org.freedesktop.systemd1 "
        + "/org/freedesktop/systemd1/unit/holdfastd_2eservice org.freedesktop.systemd1.Service "
        + "TimeoutStopUSec 2>/dev/null")
    return answer.split { $0 == " " || $0.isNewline }.last.flatMap { Int64($0) }.map { $0 / 1000 }
  }

  /// The networks that the daemon's unit lets it talk to; empty where it may talk to all, or there
  /// is no such unit.
  private static func allowedNetworks() -> [String] {
    func property(_ name: String) -> [String] {
      Shell.output("systemctl show --value -p \(name) holdfastd.service 2>/dev/null")
        .split { $0 == " " || $0.isNewline }.map(String.init)
    }
    return property("IPAddressDeny").isEmpty ? [] : property("IPAddressAllow")
  }
}

/// Findings, the gravest first.
struct FindingList {
  var drawing = Drawing()

  func text(_ findings: [Fields]) -> String {
    let scope = findings.last { $0.text("code") == "asked" }.map { $0.text("title") + "\n" } ?? ""
    let findings = findings.filter { $0.text("code") != "asked" }
    guard !findings.isEmpty else {
      return drawing.paint("nothing to change was found\n", .good) + scope
    }
    return findings.map { finding in
      let severity = finding.text("severity")
      let tone: Tone? =
        switch severity {
        case "critical": .bad
        case "warning": .warning
        case "ok": .good
        default: nil
        }
      return "\(drawing.paint(drawing.padded(severity.uppercased(), 8), tone))  "
        + "\(finding.text("subject")): \(finding.text("title"))\n"
        + "          \(finding.text("advice"))  [\(finding.text("code"))]\n"
    }.joined() + scope
  }
}
