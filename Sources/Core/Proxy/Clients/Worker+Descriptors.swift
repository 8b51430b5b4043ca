// SPDX-License-Identifier: Apache-2.0
import RESP

// Clients that arrive while the process is short of file descriptors.
extension Worker {
  /// Treats a new client like one over `limits.clients`, because the daemon needs its descriptor.
  package func clientUsesReservedDescriptor(_ id: ClientID) {
    guard let client = clients[id], !client.isClosed else { return }
    admission.restrictForDescriptor(client)
    if client.isClosed { context.meter.refusedConnection() }
  }

  /// Records a connection that is closed without becoming a client, and returns its error reply.
  package func refuseConnection() -> [UInt8] {
    context.meter.connected()
    context.meter.refusedConnection()
    context.meter.refusedClient()
    let limit = Admission.descriptorLimit
    context.note(.clientRefused(limit: limit, pid: 0), about: limit)
    var reply: [UInt8] = []
    reply.writeError(Admission.isFull)
    return reply
  }
}
