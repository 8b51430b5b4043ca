// SPDX-License-Identifier: Apache-2.0
import RESP

/// The reads that ``Stamps`` has sent to find out what became of a write.
final class Lookups {
  enum State {
    /// The read awaits its reply, under this key in `stampState.requests`. A lost connection
    /// removes that entry, which makes the lookup retry its read.
    case sent(UInt64)
    /// A reply holds for one master only, because a rollback can bring the write back.
    case answered(RESPValue, generation: UInt64)
  }

  let database: Int
  var byCommand: [[UInt8]: State] = [:]

  init(database: Int) { self.database = database }
}
