// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import Glibc
import NIOConcurrencyHelpers

/// Keeps the cluster's identity in the state directory.
///
/// After the header, each line is `master ID ADDRESS`, `node ID ADDRESS`, `name ADDRESS` or
/// `seed ADDRESS`. A node's unknown address is `-`. The last line is `end`.
package final class ClusterIdentityFile: Sendable {
  /// Why the file cannot be used.
  package struct Problem: Error, Equatable { package let reason: String }

  private static let header = "holdfast-cluster 1"
  private static let bytesMax = 1 << 20
  private static let retrySeconds = 10

  private let file: StateFile
  /// The identity that has yet to be written. Only the latest matters.
  private let pending = NIOLockedValueBox<ClusterIdentity?>(nil)
  /// Keeps disk I/O, which may be slow, off the monitor's thread.
  private let queue = DispatchQueue(label: "cluster")

  /// The suffix avoids the directory of the instance `holdfastd@cluster`.
  init(_ directory: StateDirectory) { file = StateFile(path: "\(directory.path)/cluster-identity") }

  /// Returns nil if there is no file.
  package func load() throws(Problem) -> ClusterIdentity? {
    guard let bytes = file.read(bytesMax: Self.bytesMax) else {
      guard access(file.path, F_OK) == 0 else { return nil }
      throw Problem(reason: "cannot read \(file.path)")
    }
    guard let identity = Self.parse(String(decoding: bytes, as: UTF8.self)) else {
      throw Problem(reason: "\(file.path) is damaged, or was written by a newer version")
    }
    return identity
  }

  /// Writes the file in the background, and retries until that succeeds.
  ///
  /// - Parameter onResult: Called after each attempt, with the reason if it failed.
  package func save(_ identity: ClusterIdentity, onResult: @escaping @Sendable (String?) -> Void) {
    let isScheduled = pending.withLockedValue { pending in
      defer { pending = identity }
      return pending != nil
    }
    if !isScheduled { queue.async { self.write(onResult) } }
  }

  /// Returns once the attempts that are due have ended.
  func flush() async {
    await withCheckedContinuation { done in queue.async { done.resume() } }
  }

  private func write(_ onResult: @escaping @Sendable (String?) -> Void) {
    while let identity = pending.withLockedValue({ $0 }) {
      do throws(StateFile.Failure) {
        try file.replace(with: [Array(Self.text(identity).utf8)])
      } catch {
        onResult(error.reason)
        queue.asyncAfter(deadline: .now() + .seconds(Self.retrySeconds)) { [weak self] in
          self?.write(onResult)
        }
        return
      }
      pending.withLockedValue { if $0 == identity { $0 = nil } }
    }
    onResult(nil)
  }

  private static func text(_ identity: ClusterIdentity) -> String {
    let nodes: [String] = identity.nodes.map { node in
      "\(node.ownsSlots ? "master" : "node") \(node.id) \(node.address?.description ?? "-")"
    }
    let names: [String] = identity.names.map { "name \($0)" }.sorted()
    let seeds: [String] = identity.seeds.map { "seed \($0)" }.sorted()
    return ([header] + nodes + names + seeds).joined(separator: "\n") + "\nend\n"
  }

  /// Returns nil unless the whole text is valid, because part of a cluster would not identify it.
  private static func parse(_ text: String) -> ClusterIdentity? {
    let lines = text.split(separator: "\n").map(String.init)
    guard lines.first == header, lines.last == "end" else { return nil }
    var identity = ClusterIdentity(nodes: [], names: [])
    for line in lines.dropFirst().dropLast() {
      let fields = line.split(separator: " ").map(String.init)
      let address = fields.last.flatMap(NodeAddress.parse)
      if fields.count == 2, fields[0] == "name", let address {
        identity.names.insert(address)
        continue
      }
      if fields.count == 2, fields[0] == "seed", let address {
        identity.seeds.insert(address)
        continue
      }
      guard fields.count == 3, fields[0] == "master" || fields[0] == "node",
        ClusterNodeTable.isID(fields[1]), address != nil || fields[2] == "-",
        identity.nodes.count < ClusterNodeTable.nodesMax
      else { return nil }
      identity.nodes.append(
        .init(id: fields[1], address: address, ownsSlots: fields[0] == "master"))
    }
    return identity.nodes.contains(where: \.ownsSlots) ? identity : nil
  }
}
