// SPDX-License-Identifier: Apache-2.0

/// Identifies an element of a table. The id of a removed element never matches its successor.
package struct SlotID<Element>: Hashable, Sendable {
  /// The element's index.
  package let slot: Int32
  /// Distinguishes the elements that have had this index.
  package let serial: UInt32

  /// An id; only tests make their own.
  package init(slot: Int32, serial: UInt32) {
    self.slot = slot
    self.serial = serial
  }
}

/// A table that reuses indices and detects stale ids by their serial number.
struct SlotTable<Element: AnyObject> {
  private var elements: [Element?] = []
  private var serials: [UInt32] = []
  private var free: [Int32] = []
  private(set) var count = 0

  mutating func insert(_ make: (SlotID<Element>) -> Element) -> Element {
    let slot = free.popLast() ?? Int32(elements.count)
    if Int(slot) == elements.count {
      elements.append(nil)
      serials.append(0)
    }
    serials[Int(slot)] &+= 1
    let element = make(SlotID(slot: slot, serial: serials[Int(slot)]))
    elements[Int(slot)] = element
    count += 1
    return element
  }

  mutating func remove(_ id: SlotID<Element>) {
    guard self[id] != nil else { return }
    elements[Int(id.slot)] = nil
    free.append(id.slot)
    count -= 1
  }

  subscript(_ id: SlotID<Element>) -> Element? {
    let index = Int(id.slot)
    guard index < serials.count, serials[index] == id.serial else { return nil }
    return elements[index]
  }

  var all: [Element] { elements.compactMap { $0 } }
}
