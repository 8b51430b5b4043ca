// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Testing

@testable import holdfast

struct CommandLineTests {
  func parse(_ line: String) throws -> any ParsableCommand {
    try Invocation(line.split(separator: " ").map(String.init)).parse()
  }

  /// The usage error that a command line causes, or nil if it is valid.
  func usageError(_ line: String) -> String? {
    do { _ = try parse(line) } catch { return Invocation.usageMessage(for: error) }
    return nil
  }

  @Test func optionsAndArgumentsAreReadInAnyOrder() throws {
    let line = "sessions kill --json alice --password-file=/p 3f9a --socket /s"
    let kill = try #require(parse(line) as? Sessions.Kill)
    #expect(kill.user == "alice" && kill.handle == "3f9a" && kill.format.json)
    #expect(kill.common.socket == "/s" && kill.common.passwordFile == "/p")
  }

  @Test(arguments: [
    "--socket /s --json sessions list ann", "sessions --socket=/s list --json -- ann",
    "--socket /other sessions list ann --socket /s --json",
  ]) func connectionOptionsMayPrecedeTheSubcommand(line: String) throws {
    let list = try #require(parse(line) as? Sessions.List)
    #expect(list.common.socket == "/s" && list.user == "ann" && list.format.json)
  }

  @Test func omittedOptionsUseTheirDefaults() throws {
    let events = try #require(parse("events --since 7") as? Events)
    #expect(events.since == 7 && events.count == 50 && events.kind == nil && !events.follow)
    #expect(try #require(parse("top --interval 0.5") as? Top).interval == 0.5)
  }

  @Test(arguments: ["--help", "-h", "--everybody"])
  func aUsersNameMayLookLikeAnOption(name: String) throws {
    let logout = try #require(parse("sessions logout -- \(name)") as? Sessions.Logout)
    #expect(logout.user == name && !logout.everybody)
  }

  @Test func anEmptyValueDoesNotConsumeTheNextArgument() throws {
    let list = try #require(parse("sessions list --socket= ann") as? Sessions.List)
    #expect(list.common.socket == "" && list.user == "ann")
  }

  @Test(arguments: ["switchover --yes", "failover --yes", "--yes --socket /s failover"])
  func failoverIsAnAliasOfSwitchover(line: String) throws {
    #expect(try #require(parse(line) as? Switchover).yes)
  }

  @Test(arguments: ["version", "config check /f", "init a:1"])
  func everyCommandAcceptsAnAliasThatNamesTheSocket(line: String) {
    #expect(usageError("--socket /s \(line)") == nil)
  }

  @Test(arguments: [
    ("statsu", "Unknown command 'statsu'. Did you mean 'holdfast status'?"),
    ("sessions lst --help", "Unknown command 'lst'. Did you mean 'holdfast sessions list'?"),
    ("config 0123456789abcdef", "Unknown command. Choose one of: check, show."),
    ("status --jsn", "Unknown option '--jsn'. Did you mean '--json'?"),
    ("sessions logout ann --every", "Unknown option '--every'"),
    ("sessions logout --every", "Specify either a user or --everybody."),
    ("sessions show 0123456789abcdef", "Too many arguments."),
    ("sessions show 0123456789abcdef 0123456789abcdef", "Too many arguments."),
    ("sessions list", "Missing expected argument '<user>'"),
    ("--socket status", "Missing command."), ("--socket /s sessions", "Missing command."),
    ("sessions sweep --pattern --remove", "Missing value for '--pattern <pattern>'"),
    ("sessions logout --socket -- --every", "Missing value for '--socket <path>'"),
    ("sessions logout *", "'*' is not a user name. To log out all users, use --everybody."),
    ("events --count many", "The value 'many' is invalid for '--count <count>'"),
    ("failovers 1.5", "The value '1.5' is invalid for '<count>'"),
    ("top --interval nan", "--interval must be between 0.1 and 3600 seconds."),
    ("switchover --master a:1 --slot 1", "Specify either --master or --slot."),
    ("switchover --master a", "--master must be an address"),
    ("switchover --slot 16384", "--slot must be between 0 and 16383."),
    ("drill", "Specify either --planned or --report."),
    ("init", "Specify the sentinels' addresses"), ("init a --redis b", "Specify the sentinels'"),
    ("init a --password-file /p", "Use --redis-password-file or --sentinel-password-file"),
    ("init a --redis-username ann", "--redis-username requires --redis-password-file."),
    ("init a --tls-cert-file /c", "--tls-cert-file requires --tls-key-file."),
  ]) func aUsageErrorExplainsItself(line: String, text: String) throws {
    let message = try #require(usageError(line))
    #expect(message.hasPrefix(text))
    #expect(!message.contains("0123456789abcdef"), "it may be a session id")
  }

  @Test func savedCompletionScriptsStillGetCandidates() {
    #expect(
      Invocation(["config"]).completions.map(\.word) == ["check", "show", "--version", "--help"])
    #expect(
      Invocation(["sessions", "list", "alice"]).completions.map(\.word)
        == ["--namespace", "--json", "--socket", "--password-file", "--version", "--help"])
  }
}
