// SPDX-License-Identifier: Apache-2.0

/// Boxes a large value that few clients have, so that it costs the others only one word.
@propertyWrapper enum Rare<Value> {
  case absent
  indirect case present(Value)

  init() { self = .absent }

  /// Cheaper than comparing the value with nil, which copies it.
  var isPresent: Bool { if case .present = self { true } else { false } }

  var wrappedValue: Value? {
    get { if case .present(let value) = self { value } else { nil } }
    set { self = newValue.map(Self.present) ?? .absent }
  }
}
