// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Parts that do not work as they are set, while sessions are still served. Status, doctor and
/// metrics show them.
///
/// Each part has at most one trouble at a time.
package final class Troubles: Sendable {
  /// What is wrong with one part.
  struct Trouble: Sendable, Equatable {
    /// The part: a key of the settings, or a name.
    let part: String
    /// What is wrong.
    let text: String
    /// What to do about it.
    let advice: String
  }

  /// The most troubles that are kept; the log has all.
  private static let troublesMax = 64
  private let troubles = Mutex<[String: Trouble]>([:])

  /// None yet.
  package init() {}

  /// All troubles, sorted by part.
  var all: [Trouble] {
    troubles.withLock { $0.values.sorted { $0.part < $1.part } }
  }

  func begin(_ part: String, _ text: String, advice: String) {
    troubles.withLock { troubles in
      guard troubles[part] != nil || troubles.count < Self.troublesMax else { return }
      troubles[part] = Trouble(part: part, text: text, advice: advice)
    }
  }

  func end(_ part: String) { troubles.withLock { $0[part] = nil } }
}
