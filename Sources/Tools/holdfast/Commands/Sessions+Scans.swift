// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

// The commands that scan all session keys.
extension Sessions {
  struct ScanRate: ParsableArguments {
    @Option(help: ArgumentHelp("Scan at most this many keys per second.", valueName: "keys"))
    var rate: Int?

    var words: [String] { rate.map { ["RATE", "\($0)"] } ?? [] }
  }

  struct Sweep: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Find session keys that never expire.",
      discussion: "Only counts the keys without a TTL, unless you add --repair or --remove.")

    @Flag(help: "Set their TTL to the session idle timeout.") var repair = false
    @Flag(help: "Delete them.") var remove = false
    @Option(help: "Scan the keys that match this pattern, such as a framework's own sessions.")
    var pattern: String?
    @Option(
      help: ArgumentHelp(
        "The database for --pattern. (default: the sessions' database)", valueName: "number"))
    var database: Int?
    @OptionGroup var rate: ScanRate
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func validate() throws {
      if repair, remove { throw ValidationError("Specify --repair or --remove, not both.") }
      if database != nil, pattern == nil { throw ValidationError("--database requires --pattern.") }
    }

    func run() throws {
      var words = ["SESSION.SWEEP"]
      if remove { words.append("REMOVE") } else if !repair { words.append("DRYRUN") }
      if let pattern { words += ["PATTERN", pattern] }
      if let database { words += ["DB", "\(database)"] }
      let totals = try format.withProgress("Scanning") {
        RESPValue.fields(try scan(words + rate.words, common, $0))
      }
      format.print(totals, or: Self.text(Fields(totals)))
    }

    static func text(_ totals: Fields) -> String {
      var lines = [
        ("scanned", "Keys scanned"), ("without_ttl", "Without a TTL"), ("repaired", "TTL set"),
        ("removed", "Deleted"),
      ].filter { !totals.isNull($0.0) }.map { ($0.1, totals.text($0.0)) }
      // The daemon masks key names, so many of them look the same.
      let examples = Set((totals["examples"].elements ?? []).map { clean($0.text ?? "") }).sorted()
      lines += examples.enumerated().map { ($0.offset == 0 ? "Examples" : "", $0.element) }
      let isDryRun = !totals.isNull("changed") && totals.number("without_ttl") > 0
      return Drawing().fields(lines)
        + (isDryRun
          ? "Nothing was changed. Add --repair to set a TTL, or --remove to delete.\n" : "")
    }
  }

  struct Upgrade: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Migrate session keys to the current key format.",
      discussion: """
        The daemon also does this by itself, before its first session command. Afterward, a daemon \
        of release 0.1.0 can neither find nor revoke sessions. If the migration is interrupted, \
        run it again. Only users whose names are enclosed in braces are logged out.
        """)

    @Flag(help: "Confirm that no host runs release 0.1.0.") var yes = false
    @OptionGroup var rate: ScanRate
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func validate() throws {
      guard !yes else { return }
      throw ValidationError(
        "The migration cannot be undone. Add --yes if no host runs release 0.1.0.")
    }

    func run() throws {
      let reply = try format.withProgress("Migrating session keys") {
        try common.ask(
          ["SESSION.SWEEP", "UPGRADE"] + rate.words, timeoutSeconds: 86_400, progress: $0)
      }
      format.print(
        reply, or: "Migrated \(Fields(reply).counted("moved", "key")). The upgrade is complete.\n")
    }
  }

  struct Rekey: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Re-encrypt session data with the current key.",
      discussion: """
        After a successful run, you can remove the old keys from sessions.encryptionKeyFiles. Exits \
        with 1 if some sessions cannot be decrypted, or if other hosts still write with another \
        key; in that case, keep the old keys. See guides/rotation.md in the manual.
        """)

    private static let passesMax = 5

    @Flag(help: "Decrypt the data instead. Turn off encryption on every host first.")
    var plain = false
    @OptionGroup var rate: ScanRate
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func run() throws {
      let words = ["SESSION.SWEEP", "REKEY"] + (plain ? ["PLAIN"] : []) + rate.words
      var total: Int64 = 0
      var last = Fields(.null)
      try format.withProgress("Scanning") { progress in
        // A scan can miss a session that is regenerated meanwhile, so repeat until one finds none.
        for pass in 1...Self.passesMax {
          last = Fields(.fields(try scan(words, common, progress, label: "Pass \(pass)")))
          total = total.addingClamped(last.number("rewritten"))
          if last.number("rewritten") == 0 { break }
        }
      }
      let unreadable = last.number("unreadable")
      format.print(
        .fields([
          ("sessions", last["scanned"]), ("rewritten", .integer(total)),
          ("unreadable", .integer(unreadable)),
        ]),
        or: Drawing().fields([
          ("Sessions scanned", last.text("scanned")), ("Rewritten", "\(total)"),
          ("Unreadable", "\(unreadable)"),
        ]))
      if last["rewritten"] != .integer(0) {
        throw Failure(
          "Other hosts are still writing with a different key. Reload their configuration, then "
            + "run this command again.")
      }
      guard unreadable > 0 else { return }
      throw Failure(
        "Cannot decrypt \(counted(unreadable, "session")). Either the data is damaged, or its key is "
          + "missing from sessions.encryptionKeyFiles. Restore that key and run this command again."
      )
    }
  }
}

/// Scans all keys in steps of a few seconds, and returns the totals of all steps.
private func scan(
  _ words: [String], _ common: Common, _ progress: Progress?, label: String = "Scanning"
) throws -> [(String, RESPValue)] {
  var totals: [(String, RESPValue)] = []
  var cursor = "0"
  var master = try generation(common)
  while true {
    let reply = try common.ask(
      words + ["FOR", "3", "CURSOR", cursor], timeoutSeconds: 600, progress: progress)
    guard case .map(let pairs) = reply else {
      throw Failure("The daemon sent an unexpected reply to SESSION.SWEEP.")
    }
    let current = try generation(common)
    guard current == master else {
      // A cursor is valid only on the master that returned it.
      (totals, cursor, master) = ([], "0", current)
      progress?.step = "\(label): restarted after a failover"
      continue
    }
    for pair in pairs {
      let name = pair.key.text ?? ""
      if name == "cursor" {
        cursor = pair.value.text ?? "0"
      } else if let index = totals.firstIndex(where: { $0.0 == name }) {
        totals[index].1 = sum(totals[index].1, pair.value)
      } else {
        totals.append((name, pair.value))
      }
    }
    if cursor == "0" { return totals }
    progress?.step = "\(label): \(Fields(.fields(totals)).counted("scanned", "key")) so far"
  }
}

/// The `holdfast_generation` line of `INFO`, which changes with every new master.
private func generation(_ common: Common) throws -> String? {
  let info = try common.ask(["INFO", "HOLDFAST"]).text ?? ""
  return info.split(whereSeparator: \.isNewline).first { $0.hasPrefix("holdfast_generation:") }
    .map(String.init)
}

private func sum(_ left: RESPValue, _ right: RESPValue) -> RESPValue {
  if let one = left.integerValue, let other = right.integerValue {
    return .integer(one.addingClamped(other))
  }
  return .array(Array(((left.elements ?? []) + (right.elements ?? [])).prefix(20)))
}
