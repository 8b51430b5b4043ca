// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a worker tells its host about a save that has found another request's lock held. The save
/// polls that lock itself, so this only informs operators.
package enum BlockedSave: Sendable, Equatable {
  package struct Wait: Sendable, Equatable {
    let name: LockName
    /// Empty for a guest.
    let user: [UInt8]
    let route: String?
    let endMilliseconds: Int64
  }

  /// There is no answer.
  case waiting(Wait)
  /// The wait is over. There is no answer.
  case finished
  /// The answer is the save's error, which names the holder if that is on this host.
  case refused(Wait)
}

extension LockTable {
  /// Identifies a command among those of the host.
  struct CommandID: Hashable {
    let connection: UInt64
    let position: UInt64
  }

  package mutating func execute(
    _ save: BlockedSave, of client: LockClient, nowMilliseconds now: Int64
  ) {
    let command = CommandID(connection: client.connection, position: client.position)
    switch save {
    case .waiting(let wait):
      if waitingSaves.count < configuration.waitersMax { waitingSaves[command] = wait }
    case .finished: waitingSaves[command] = nil
    case .refused(let wait):
      answer(client, .stillLocked(holder: entries[wait.name]?.holder?.summary(now) ?? ""))
    }
  }

  /// The saves that wait for each lock, those with the earliest deadline first.
  func waitingSavesByLock(_ now: Int64) -> [LockName: [BlockedSave.Wait]] {
    let waits = waitingSaves.values.filter { $0.endMilliseconds > now }
    return Dictionary(grouping: waits.sorted { $0.endMilliseconds < $1.endMilliseconds }) {
      $0.name
    }
  }
}
