// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import FoundationEssentials
import Glibc
import RESP
import Setup
import Wording

struct Config: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Check a configuration file or show active settings.",
    subcommands: [Check.self, Show.self])

  struct Check: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Validate a configuration file.",
      discussion: """
        Runs the daemon's startup checks without affecting the running daemon, and reports each \
        problem with its line and key. You need read access to the password and certificate files \
        that the configuration names. Exits with 78 if the configuration is invalid.
        """)

    @Argument(help: "The configuration file.", completion: .file())
    var file = SetupRequest.defaultOutput
    @Flag(help: "Also list the settings that have their default value.") var all = false

    func run() throws {
      let result = try Subprocess.run([Self.daemon, "--check-config", "--config=\(file)"])
      put(all ? result.output : Self.withoutDefaults(result.output))
      if result.status != 0 { throw ExitCode(result.status) }
    }

    /// Keeps the settings that were set, and the verdict.
    static func withoutDefaults(_ listing: String) -> String {
      listing.split(separator: "\n").filter { !$0.hasSuffix("  # default") && !$0.hasPrefix("#") }
        .map { "\($0)\n" }.joined()
    }

    /// The daemon next to this executable, or else the one in `PATH`.
    private static var daemon: String {
      let own = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
      guard let own, access(own + "d", X_OK) == 0 else { return "holdfastd" }
      return own + "d"
    }
  }

  struct Show: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Show the daemon's active settings and their sources.",
      discussion: "Secrets are never shown, only the names of the files that contain them.")

    @Flag(help: "Omit the settings that have their default value.") var changed = false
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func run() throws {
      let reply = try common.ask(["HOLDFAST.CONFIG"])
      if format.json { return put(reply.json() + "\n") }
      put(Self.table(reply, isChangedOnly: changed, drawing: .forOutput))
    }

    static func table(
      _ reply: RESPValue, isChangedOnly: Bool = true, drawing: Drawing = Drawing()
    ) -> String {
      let lines = (reply.elements ?? []).map { Fields($0) }.filter { line in
        !isChangedOnly || line.text("source") != "default" || !line.isNull("next-after")
      }
      guard !lines.isEmpty else { return "All settings have their default value.\n" }
      func rows(_ isAdvanced: Bool) -> [[String]] {
        lines.filter { $0.isTrue("advanced") == isAdvanced }.map { line in
          let next =
            line.isNull("next-after")
            ? "" : "; changes to \(line.text("next")) after a \(line.text("next-after"))"
          return [line.text("key"), line.text("value"), line.text("source") + next]
        }
      }
      let advanced = rows(true)
      let heading: [[String]] = advanced.isEmpty ? [] : [["Advanced settings:"]]
      return drawing.table(
        [["SETTING", "VALUE", "SOURCE"]] + rows(false) + heading + advanced,
        widthMax: isChangedOnly ? .max : 20)
    }
  }
}
