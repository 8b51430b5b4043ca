// SPDX-License-Identifier: Apache-2.0
import RESP

/// What each new master must be given: the apps' scripts and their keyspace event flags.
struct PrimedState {
  /// The last reported Redis version, which clients also request while there is no master.
  private(set) var version: String?
  /// The generation whose master was given the scripts.
  private var scriptsGeneration: UInt64 = 0
  /// `notify-keyspace-events`; nil if it is not known to be set.
  private(set) var eventFlags: [UInt8]?
  /// The generation whose master has these flags, or was asked for them.
  private var eventsGeneration: UInt64 = 0

  mutating func connected(version: String?) { self.version = version ?? self.version }

  /// Returns true once per generation, because a new process knows none of the apps' scripts.
  mutating func needsScripts(for generation: UInt64) -> Bool {
    defer { scriptsGeneration = generation }
    return scriptsGeneration != generation
  }

  // Keyspace notifications are a per-process setting, and some frameworks enable them only at
  // startup.

  mutating func setEvents(_ flags: [UInt8]?) { eventFlags = flags }

  /// Notes flags that were set at the master itself, not through the daemon.
  mutating func learnedEvents(_ flags: [UInt8]) {
    if eventFlags == nil, !flags.isEmpty { eventFlags = flags }
  }

  /// Returns the command that sets the flags on a new master, once per generation. If no flags are
  /// known, the command reads them for the next master.
  mutating func takeEventsCommand(
    for generation: UInt64
  ) -> (command: [UInt8], kind: EntryKind)? {
    guard eventsGeneration != generation else { return nil }
    eventsGeneration = generation
    let name = Array("notify-keyspace-events".utf8)
    var command: [UInt8] = []
    if let eventFlags {
      command.writeCommand([Array("CONFIG".utf8), Array("SET".utf8), name, eventFlags])
      return (command, .own)
    }
    command.writeCommand([Array("CONFIG".utf8), Array("GET".utf8), name])
    return (command, .keyspaceEvents)
  }
}
