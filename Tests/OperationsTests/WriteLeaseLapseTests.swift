// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Settings
import Testing

@testable import Operations

@Suite struct WriteLeaseLapseTests {
  @Test(arguments: [(true, true), (true, false), (false, true)])
  func messageNamesWhetherWritesOrSessionsAreWaiting(writes: Bool, sessions: Bool) throws {
    var view = MasterView(
      generation: 1, address: NodeAddress(host: "10.0.0.1", port: 6379), runID: "a",
      state: .serving(isProvisional: false))
    view.isConfirmationOverdue = true
    var settings = Settings()
    settings.failover.hostLossMilliseconds = writes ? 1000 : 0
    settings.gateway.proxy.sessionLeaseMilliseconds = sessions ? 5000 : 0
    let lapse = try #require(WriteLeaseLapse(TrackerStatus(view: view), settings))
    for text in [lapse.reason, lapse.trouble.text] {
      #expect(text.contains("write") == writes)
      #expect(text.contains("failover.sessionLeaseMilliseconds") == sessions)
    }
  }
}
