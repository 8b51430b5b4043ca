// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Monitor
import Sessions
import Wording

/// The master that is copied. It is only read.
struct Source {
  let server: Server
  /// Its state before the first key was read.
  let initial: ServerState
  private let master: Endpoints.Master

  init(_ endpoints: Endpoints) async throws {
    master = endpoints.master
    let address = try await Self.address(of: endpoints.master)
    server = try await Server(.source, at: address, endpoints.source)
    initial = try await server.state()
  }

  /// Throws if anything but expiry may have changed the data since ``initial``.
  func verifyUnchanged() async throws {
    guard try await Self.address(of: master) == server.address else {
      throw MigrationError("The source has failed over. Make the new master reject writes.")
    }
    guard try await server.state().isUnchanged(since: initial) else {
      throw MigrationError(
        "\(server.name) is still being written to. Stop its clients, and make it reject writes.")
    }
  }

  /// A former master may not know of a failover yet, so most of the sentinels must answer.
  private static func address(of master: Endpoints.Master) async throws -> NodeAddress {
    switch master {
    case .fixed(let address): return address
    case .monitored(let name, let sentinels, let probe):
      var reports: [Fields] = []
      var failures: [String] = []
      for sentinel in sentinels {
        do throws(ConnectionError) {
          let reply = try await probe.ask([["SENTINEL", "MASTER", name]], at: sentinel)[0]
          if let text = reply.failure {
            failures.append("  \(sentinel): \(text)")
          } else {
            reports.append(Fields(reply))
          }
        } catch {
          failures.append("  \(sentinel): \(error.failure.reason)")
        }
      }
      guard reports.count > failures.count else {
        throw MigrationError(
          problems: ["Most of the sentinels must answer, but these did not:"] + failures)
      }
      let named = Set(reports.map { NodeAddress(host: $0.text("ip"), portText: $0.text("port")) })
      guard named.count == 1, case let address?? = named.first,
        !reports.contains(where: { $0.text("flags").contains("failover_in_progress") })
      else { throw MigrationError("The source is failing over. Wait until that has finished.") }
      return address
    }
  }
}
