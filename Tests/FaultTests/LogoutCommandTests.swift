// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite(.faultTest) struct LogoutCommandTests {
  @Test func reportsNoSuccessIfARememberMeCookieCanUndoTheLogout() async throws {
    try await withFixed { _, daemon in
      let client = try await daemon.connect()
      for (meta, hasCookies) in [
        (#"{"userAgent": "a", "remember_me": true}"#, true), (#"{"remember_me":false}"#, false),
        (#"{"userAgent":"\"remember_me\":true"}"#, false), ("{}", false),
      ] {
        let created = try await client.command("SESSION.CREATE", "{}", "USER", "ann", "META", meta)
        let id = try #require(created.elements?.first?.text)
        let run = try await runProgram(
          Program.find("holdfast"), ["sessions", "logout", "ann", "--socket", daemon.socketPath],
          in: TestDirectory())
        #expect(run.status == .exited(hasCookies ? 1 : 0), "\(meta): \(run)")
        #expect(run.output.contains("remember-me") == hasCookies, "\(meta): \(run)")
        #expect(run.output.contains("will survive") != hasCookies, "\(meta): \(run)")
        #expect(try await client.command("SESSION.GET", id) == .null)
      }
    }
  }
}
