// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Sends `CLUSTER FAILOVER FORCE` to a replica, inside a script that first checks the request.
///
/// Every host sends one, and any of them may arrive late. Starting an election raises the current
/// epoch, so all requests together start one election.
struct ForcedFailoverCommand: Sendable {
  enum Outcome: Sendable {
    case accepted
    /// A check failed. This is not an error: it usually means that another host was faster.
    case declined
    /// The script could not be run, for this reason.
    case failed(String)
  }

  /// The arguments are the current epoch, the master's id and the replica's offset, which is
  /// omitted for a coordinated failover. The result is `OK`, or the check that failed.
  static let script = """
    local function field(text, name)
      return string.match(text, '\\n' .. name .. ':([^\\r\\n]*)')
    end
    if field(redis.call('CLUSTER', 'INFO'), 'cluster_current_epoch') ~= ARGV[1] then
      return 'epoch'
    end
    if string.match(redis.call('CLUSTER', 'NODES'), ' myself,%S+ (%S+)') ~= ARGV[2] then
      return 'master'
    end
    if not ARGV[3] then return redis.call('CLUSTER', 'FAILOVER') end
    local replication = redis.call('INFO', 'replication')
    if field(replication, 'master_link_status') ~= 'down' then return 'link' end
    if field(replication, 'slave_repl_offset') ~= ARGV[3] then return 'offset' end
    return redis.call('CLUSTER', 'FAILOVER', 'FORCE')
    """

  /// Lets the script run under `replica-serve-stale-data no`. Redis 6.2 has no such flags.
  private static let allowingStale = "#!lua flags=no-writes,allow-stale\n"

  let configuration: MonitorConfiguration
  let group: any EventLoopGroup

  func send(_ request: ForcedFailover) async -> Outcome {
    var dialer = Dialer(node: request.replica, .monitor, configuration, group)
    do throws(ConnectionError) {
      let connection = try await dialer.open()
      defer { connection.close() }
      let arguments =
        ["\(request.currentEpoch)", request.masterID]
        + (request.isCoordinated ? [] : ["\(request.offset)"])
      var replies: [RESPValue] = []
      for script in [Self.script, Self.allowingStale + Self.script] {
        replies = try await connection.ask(
          [["EVAL", script, "0"] + arguments],
          timeoutMilliseconds: configuration.timings.queryTimeoutMilliseconds)
        guard case .error(let text)? = replies.first, text.hasPrefix("MASTERDOWN") else { break }
      }
      if case .error(let text)? = replies.first { return .failed(text) }
      return replies.first?.text == "OK" ? .accepted : .declined
    } catch {
      return .failed(error.failure.reason)
    }
  }
}
