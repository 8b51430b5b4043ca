// SPDX-License-Identifier: Apache-2.0

/// Why a switchover that was refused may succeed later. The raw value is the code of the daemon's
/// error, by which `holdfast` decides whether to wait.
package enum SwitchoverDelay: String, Sendable {
  /// A replica that could be selected lacks some of the master's writes. `--force` accepts that.
  case lagging = "LAGGING"
  /// The servers are slow, or have not caught up with an earlier change.
  case unsettled = "NOTREADY"

  /// Nil if the error has another code.
  package init?(of error: String) { self.init(rawValue: String(error.prefix { $0 != " " })) }

  /// Completes the description of a problem.
  package var advice: String {
    switch self {
    case .lagging: "promoting a lagging replica loses writes"
    case .unsettled: "try again in a few seconds"
    }
  }
}
