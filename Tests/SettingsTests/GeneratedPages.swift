// SPDX-License-Identifier: Apache-2.0
import Wording

@testable import Settings

/// Renders the tables of `reference/configuration.md`.
enum ReferenceTables {
  /// Each table with the name of its marker in the page.
  static var all: [(name: String, text: String)] {
    // The two TLS sections share a table.
    let keys = KeyTable.all.filter { !$0.path.hasPrefix("sentinel.tls.") }
    return Dictionary(grouping: keys, by: table).sorted { $0.key < $1.key }
      .map { ($0.key, text(of: $0.value)) }
  }

  private static func table(of key: Key) -> String {
    key.path.contains(".tls.") ? "tls" : ManPage.section(of: key)
  }

  private static func text(of keys: [Key]) -> String {
    let rows = keys.map { key in
      row([
        "`\(key.path)`", key.type, key.text(Settings()).map { "`\($0)`" } ?? "",
        key.needsRestart ? "no" : "yes", key.doc,
      ])
    }
    return "| Key | Type | Default | Reload | Description |\n|---|---|---|---|---|\n"
      + rows.joined()
  }

  private static func row(_ cells: [String]) -> String {
    "| " + cells.map { $0.replacing("|", with: "\\|") }.joined(separator: " | ") + " |\n"
  }
}

/// Renders holdfastd.yaml(5).
enum ManPage {
  static let path = "systemd/man/holdfastd.yaml.5"

  /// `replay` has no section, and is documented with `failover`.
  static func section(of key: Key) -> String {
    key.path == "replay" ? "failover" : String(key.path.prefix { $0 != "." })
  }

  static var text: String {
    var page = introduction
    var chapter = ""
    let keys = KeyTable.all
    for key in keys.filter({ !$0.isAdvanced }) + keys.filter(\.isAdvanced) {
      let name = key.isAdvanced ? "ADVANCED" : section(of: key).uppercased()
      if name != chapter { page += ".SH \(name)\n" }
      chapter = name
      let initial = key.text(Settings()).map { "Default: \($0)." } ?? "No default."
      page += ".TP\n.B \(key.path)\n" + roff([key.doc, key.details ?? ""].joined(separator: " "))
      page += ".br\n" + roff("Value: \(key.allowed).") + ".br\n"
      page += roff(initial + (key.needsRestart ? " Needs a restart." : " Applied by a reload."))
    }
    return page + ".SH SEE ALSO\n.BR holdfastd (8),\n.BR holdfast (1)\n"
  }

  /// One line of roff, with Markdown code spans in bold.
  private static func roff(_ text: String) -> String {
    let parts = text.split(separator: " ").joined(separator: " ").replacing("\\", with: "\\e")
      .split(separator: "`", omittingEmptySubsequences: false)
    return parts.enumerated().map { index, part in
      index.isMultiple(of: 2) ? String(part) : "\\fB\(part.replacing("-", with: "\\-"))\\fR"
    }.joined() + "\n"
  }

  private static let introduction = #"""
    .\" SPDX-License-Identifier: Apache-2.0
    .\" Generated from the key table. To update it, run ReferenceTests with HOLDFAST_UPDATE_DOCS=1.
    .TH HOLDFASTD.YAML 5 2026-12-30 "Holdfast \#(productVersion)" "File Formats"
    .nh
    .ad l
    .SH NAME
    holdfastd.yaml \- configuration file for holdfastd
    .SH SYNOPSIS
    .I /etc/holdfast/holdfastd.yaml
    .br
    .I /etc/holdfast/INSTANCE.yaml
    .SH DESCRIPTION
    The file is YAML, with keys nested in sections: sentinel.master is the key master in the section sentinel.
    Only sentinel.addresses and sentinel.master are required, or else cluster.addresses or redis.address.
    The defaults under ADVANCED rarely need changing.
    .PP
    Command-line options override environment variables, which override this file.
    A key's variable is HOLDFAST_ followed by its path in upper snake case, such as HOLDFAST_FAILOVER_WAIT_MILLISECONDS.
    .PP
    Quote IPv6 addresses and values that end with a colon.
    Addresses of Redis and the sentinels may also be redis://, rediss:// or redis+sentinel:// URLs without credentials.
    .PP
    Secrets are read only from files, or from the systemd credentials in
    .IR /etc/credstore .
    Password and certificate files are reread when they change.
    .PP
    .B holdfast config check
    validates the file.
    .B systemctl reload holdfastd
    applies changes, and reports those that need a restart.
    See reference/configuration.md in the manual for value formats, access rules and built-in limits.

    """#
}
