// SPDX-License-Identifier: Apache-2.0

/// Hashes of the keys that commands may touch.
enum KeyHashes: Equatable, ExpressibleByArrayLiteral {
  case none
  /// Most commands name one key: that costs no allocation, however many commands a lost link had.
  case one(Int)
  case several(Set<Int>)
  /// The keys are unknown, so any key may be touched.
  case any

  init(arrayLiteral hashes: Int...) {
    self = .none
    for hash in hashes { insert(hash) }
  }

  mutating func insert(_ hash: Int) {
    switch self {
    case .none: self = .one(hash)
    case .one(let only): if only != hash { self = .several([only, hash]) }
    case .several(var hashes):
      // The set must have one owner when it grows, or it is copied.
      self = .none
      hashes.insert(hash)
      self = .several(hashes)
    case .any: break
    }
  }

  mutating func formUnion(_ other: KeyHashes) {
    switch other {
    case .none: break
    case .one(let hash): insert(hash)
    case .several(let hashes): for hash in hashes { insert(hash) }
    case .any: self = .any
    }
  }

  func mayTouch(_ other: KeyHashes) -> Bool {
    switch (self, other) {
    case (.none, _), (_, .none): false
    case (.any, _), (_, .any): true
    case (.one(let left), .one(let right)): left == right
    case (.one(let hash), .several(let hashes)), (.several(let hashes), .one(let hash)):
      hashes.contains(hash)
    case (.several(let left), .several(let right)): !left.isDisjoint(with: right)
    }
  }
}
