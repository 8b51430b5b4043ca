// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit

@testable import Proxy

extension Rig {
  var upstream: Upstream { worker.router[.primary] }
}
