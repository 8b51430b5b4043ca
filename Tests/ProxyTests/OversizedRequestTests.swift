// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Every refusal of an oversized request names its limit and is logged.
struct OversizedRequestTests {
  private func loggedLimits(_ rig: Rig) -> [String] {
    rig.workerNotes.compactMap { note in
      if case .clientRefused(let limit, _) = note { limit } else { nil }
    }
  }

  @Test(
    arguments: [
      ("*1\r\n$101\r\n", "limits.requestBytes", "100 bytes"),
      ("*1\r\n$99\r\n", "limits.requestBytes", "100 bytes"),
      ("*4\r\n", "limits.requestArguments", "3 arguments"),
      ("a b c d\r\n", "limits.requestArguments", "3 arguments"),
      ("aaaaaaaaaaaaaaaaaaaaa", "the limit for inline requests", "20 bytes"),
      ("*1\r\n$-1\r\n", nil, ""), ("*x\r\n", nil, ""),
    ] as [(String, String?, String)])
  func theLimitIsNamedAndLoggedOnce(request: String, limit: String?, amount: String) {
    let rig = Rig.serving {
      $0.requestLimits = ScanLimits(
        bulkBytesMax: 100, elementsMax: 3, frameBytesMax: 100, lineBytesMax: 20)
    }
    for _ in 0..<2 {
      let client = rig.connect()
      rig.push(client, Array(request.utf8))
      rig.pump()
      let reply = client.replies().joined()
      #expect(reply.hasPrefix("-ERR Protocol error: ") && client.isClosed)
      #expect(reply.hasSuffix(limit.map { "exceeds \($0) (\(amount))" } ?? "length"), "\(reply)")
    }
    #expect(loggedLimits(rig) == (limit.map { [$0] } ?? []))
  }

  @Test func theLimitBeforeAuthenticationIsNamed() {
    let rig = Rig.serving { $0.guarded = [.tcp] }
    let client = rig.connect(nil, .tcp)
    rig.push(client, Array("*11\r\n".utf8))
    rig.pump()
    #expect(client.replies().joined().hasSuffix("the limit before AUTH (10 arguments)"))
  }

  @Test func oversizedSessionDataNamesItsLimit() {
    let rig = Rig.serving { $0.sessions.dataBytesMax = 3 }
    #expect(rig.send(rig.connect(), "SESSION.CREATE abcd").joined().contains("sessions.dataBytes"))
    #expect(loggedLimits(rig) == ["sessions.dataBytes"])
  }
}
