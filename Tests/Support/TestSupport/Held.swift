// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// A value that several tasks share.
package final class Held<Value: Sendable>: Sendable {
  private let stored: Mutex<Value>

  package init(_ value: Value) { stored = Mutex(value) }

  package var value: Value {
    get { stored.withLock { $0 } }
    set { stored.withLock { $0 = newValue } }
  }
}
