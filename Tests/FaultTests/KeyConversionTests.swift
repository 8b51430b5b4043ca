// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Conversion of key format 1", .faultTest)
struct KeyConversionFaultTests {
  private static let id = "a-session-of-number-"

  /// Stores the sessions as release 0.1.0 names them, and enough other keys for a long scan.
  private static let reverting = """
    for _, key in ipairs(redis.call('KEYS', '[slu]*{*}*')) do
      if not key:match(':revoked$') then redis.call('RENAME', key, (key:gsub('[{}]', ''))) end
    end
    for n = 1, 30000 do redis.call('SET', 'other:' .. n, '') end
    return redis.call('SET', 'sessions:layout', 'former')
    """

  @Test("Sessions, locks and logouts survive a crash of the master during the conversion")
  func crashDuringConversion() async throws {
    let arguments = setting("sessions.idStorage=plain")
    try await withLab(arguments: arguments) { lab, first in
      let app = ClusterApp(client: try await first.connect(), check: "before")
      for n in 0..<40 { _ = try await app.ask("SESSION.CREATE cart ID \(Self.id)\(n) USER \(n)") }
      _ = try await app.ask("SESSION.LOGOUTALL 0")
      let admin = try await LabClient.connect(lab.initialMaster.endpoint)
      _ = try await admin.command("SELECT", "1")
      let lock = "lock:session:{\(Self.id)1}"
      _ = try await admin.command("SET", lock, "ab:1", "EX", "600")
      await first.stop()
      #expect(try await admin.command("EVAL", Self.reverting, "0").text == "OK")
      #expect(try await admin.command("WAIT", "2", "10000") == .integer(2))

      try await withDaemon(try await Daemon.start(for: lab, arguments: arguments)) { daemon in
        let next = ClusterApp(client: try await daemon.connect(), check: "after")
        try await next.client.send(["SESSION.GET", "\(Self.id)39"])
        try await eventually("the conversion") {
          try await admin.command("GET", "sessions:layout").text != "former"
        }
        await lab.initialMaster.kill()
        #expect(try await next.receive("the session").elements?.first?.text == "cart")
        #expect(try await next.ask("SESSION.LOCK \(Self.id)1").errorWord == "LOCKBUSY")
        for n in 0..<40 {
          let data = try await next.ask("SESSION.GET \(Self.id)\(n)").elements?.first?.text
          #expect(data == (n == 0 ? nil : "cart"), "session \(n)")
        }
      }
    }
  }
}
