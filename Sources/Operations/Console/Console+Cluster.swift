// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import SentinelMonitor
import Systemd

extension Console {
  /// `HOLDFAST.DRILL PLANNED master [LAGGING]`: starts the switchover of one shard.
  func switchShard(_ words: [String], askedBy asker: String) async -> RESPValue {
    let options = words.dropFirst(2).map { $0.uppercased() }
    guard words.count >= 2, words[0].uppercased() == "PLANNED",
      let master = NodeAddress.parse(words[1]), options.isEmpty || options == ["LAGGING"]
    else {
      return .error("ERR syntax on a cluster: HOLDFAST.DRILL PLANNED master-host:port [LAGGING]")
    }
    switch await daemon.monitor.commandSwitchover(from: master, allowsLag: !options.isEmpty) {
    case .success(let replica):
      daemon.events.post(
        JournalEvent(
          .drillStarted,
          "asked replica \(replica) for a switchover from \(master), requested by \(asker)",
          fields: [("HOLDFAST_NODE", "\(replica)"), ("HOLDFAST_ASKED_BY", asker)]))
      return .simple("OK")
    case .failure(let refusal):
      return .error("ERR cannot switch over: \(refusal.reason)")
    }
  }
}
