// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import holdfast

/// argp changes the environment, and keeps what it has read of it: one test at a time.
@Suite(.serialized) struct CommandLineTests {
  private func parse(_ line: String) throws -> any Command {
    try Invocation(line.split(separator: " ").map(String.init)).parse()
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
  ]) func theDaemonMayBeNamedFirst(line: String) throws {
    let list = try #require(parse(line) as? Sessions.List)
    #expect(list.common.socket == "/s" && list.user == "ann" && list.format.json)
  }

  @Test func whatIsNotGivenHasItsDefault() throws {
    let events = try #require(parse("events --since 7") as? Events)
    #expect(events.since == 7 && events.count == 50 && events.kind == nil && !events.follow)
    #expect(try #require(parse("top --interval 0.5") as? Top).interval == 0.5)
  }

  @Test(arguments: ["--help", "-h", "--everybody"])
  func aUsersNameMayLookLikeAnOption(name: String) throws {
    let logout = try #require(parse("sessions logout -- \(name)") as? Sessions.Logout)
    #expect(logout.user == name && !logout.everybody)
  }

  @Test(arguments: [
    ("statsu", "there is no command 'statsu'; did you mean 'holdfast status'?"),
    ("sessions lst --help", "there is no command 'lst'; did you mean 'holdfast sessions list'?"),
    ("config 0123456789abcdef", "there is no such command; there are check, show"),
    ("status --jsn", "there is no option '--jsn'; did you mean 'holdfast status --json'?"),
    (
      "sessions logout --every",
      "there is no option '--every'; did you mean 'holdfast sessions logout --everybody'?"
    ),
    ("sessions show 0123456789abcdef", "too many arguments"),
    ("sessions list", "USER is missing"), ("--socket status", "COMMAND is missing"),
    (
      "sessions sweep --pattern --remove",
      "--pattern needs a value; write one that begins with - as --pattern=VALUE"
    ),
    (
      "sessions logout --socket -- --every",
      "--socket needs a value; write one that begins with - as --socket=VALUE"
    ),
    ("sessions logout *", "* is no user: for all users give --everybody"),
    ("events --count many", "--count must be a whole number"),
    ("failovers 1.5", "COUNT must be a whole number"),
    ("top --interval nan", "--interval must be from 0.1 to 3600 seconds"),
    ("drill", "give --planned or --report"),
  ]) func aWrongLineIsToldWhy(line: String, text: String) {
    #expect(throws: UsageError(text)) { try parse(line) }
  }

  @Test func shellsAreToldWhatMayFollow() {
    #expect(Invocation(["config"]).offers.map(\.word) == ["check", "show", "--help"])
    #expect(
      Invocation(["sessions", "list", "alice"]).offers.map(\.word)
        == ["--socket", "--password-file", "--json", "--help"])
  }
}
