// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// A cluster node's view of one slot. Nodes are identified by their ports.
package enum SlotRoute {
  case owned(migratingTo: Int?)
  case foreign(owner: Int, isImporting: Bool)
  case down
}

extension FakeConnection {
  /// Checks the current request's keys as a cluster node does. Returns nil if it may run here.
  package func redirect(by route: (HashSlot) -> SlotRoute) -> Fault? {
    let wasAsking = isAsking
    var (name, keys) = parseRequest()
    switch name {
    case "ASKING":
      isAsking = true
      return .bytes(Array("+OK\r\n".utf8), isLast: false)
    case "MULTI":
      transactionKeys = []
      return nil
    case "EXEC": keys = queued == nil ? [] : transactionKeys
    default: if queued != nil { transactionKeys += keys }
    }
    if queued == nil || name == "EXEC" { isAsking = false }
    guard let text = redirect(Set(keys), isAsking: wasAsking, route) else { return nil }
    if name == "EXEC" { (queued, watched) = (nil, [:]) }
    return .error(text)
  }

  private func redirect(_ keys: Set<[UInt8]>, isAsking: Bool, _ route: (HashSlot) -> SlotRoute)
    -> String?
  {
    let slots = Set(keys.map { HashSlot(key: $0) })
    guard let slot = slots.first else { return nil }
    guard slots.count == 1 else { return "CROSSSLOT Keys in request don't hash to the same slot" }
    let tryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
    let missing = keys.count { !master.store.has(String(decoding: $0, as: UTF8.self)) }
    switch route(slot) {
    case .down: return "CLUSTERDOWN The cluster is down"
    case .foreign(_, isImporting: true) where isAsking:
      return keys.count > 1 && missing > 0 ? tryAgain : nil
    case .foreign(let owner, _): return "MOVED \(slot) 127.0.0.1:\(owner)"
    case .owned(let importer):
      guard let importer, missing > 0 else { return nil }
      return missing < keys.count ? tryAgain : "ASK \(slot) :\(importer)"
    }
  }

  private func parseRequest() -> (name: String, keys: [[UInt8]]) {
    var scanner = RequestScanner(limits: ScanLimits())
    return request.withUnsafeBytes { frame in
      _ = try? scanner.next(in: frame, from: 0)
      return scanner.arguments.withUnsafeBufferPointer { ranges in
        let arguments = RequestArguments(frame: frame, ranges: ranges)
        let name = arguments.argument(0).map { String(decoding: $0, as: UTF8.self) } ?? ""
        var keys: [[UInt8]] = []
        if let index = CommandTable.standard.find(arguments) {
          CommandTable.standard.forEachKey(of: index, arguments: arguments) {
            keys.append(Array($0))
          }
        }
        return (name.uppercased(), keys)
      }
    }
  }
}
