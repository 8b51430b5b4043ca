// SPDX-License-Identifier: Apache-2.0

/// Names a client's connection.
package typealias ClientID = SlotID<Client>

extension SlotID<Client> {
  /// A placeholder for commands that the daemon sends itself.
  static var nobody: ClientID { ClientID(slot: Int32.max, serial: 0) }
}
