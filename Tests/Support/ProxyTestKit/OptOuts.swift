// SPDX-License-Identifier: Apache-2.0
import Proxy

extension ProxyConfiguration {
  /// Opts out of everything that waits for replicas: replicated writes, the write lease and the
  /// session lease.
  package mutating func ignoreReplicas() {
    (durability, hostLoss, sessionLeaseMilliseconds) = (.async, nil, 0)
  }
}
