// SPDX-License-Identifier: Apache-2.0

/// A large value that few clients have. Each of the others pays one word for it.
@propertyWrapper enum Rare<Value> {
  case absent
  indirect case present(Value)

  init() { self = .absent }

  var wrappedValue: Value? {
    get { if case .present(let value) = self { value } else { nil } }
    set { self = newValue.map(Self.present) ?? .absent }
  }
}
