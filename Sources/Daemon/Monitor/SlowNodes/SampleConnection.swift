// SPDX-License-Identifier: Apache-2.0

import Failover
import Glibc
import NIOCore
import RESP

/// Takes samples of one node. It has its own connection, so that no other query delays them.
struct SampleConnection {
  /// The maximum age of the last reading of the time spent in commands. Since an older reading,
  /// ordinary commands would add up to enough time to explain a stall.
  private static let commandTimeAgeMillisecondsMax: Int64 = 5000

  private var dialer: Dialer
  private var connection: RESPConnection?
  private var isMaster = true
  private var cpuMilliseconds: Int64?
  private var commandTime: (milliseconds: Int64, readAt: Int64)?
  private var retransmissionCount: UInt32 = 0

  init(_ dialer: Dialer) { self.dialer = dialer }

  /// Returns nil if the node replies with an error, as it does during a slow script.
  mutating func sample() async throws(ConnectionError) -> NodeSample? {
    do {
      let open = if let connection { connection } else { try await dialer.open() }
      connection = open
      return try await sample(on: open)
    } catch {
      close()
      throw error
    }
  }

  mutating func close() {
    connection?.close()
    (connection, cpuMilliseconds, commandTime, retransmissionCount) = (nil, nil, nil, 0)
  }

  private mutating func sample(on open: RESPConnection) async throws(ConnectionError) -> NodeSample?
  {
    let before = await open.tcpInfo
    let start = TopologyMonitor.nowMilliseconds
    let replies = try await open.ask(
      [["ROLE"]] + (isMaster ? [["INFO", "cpu"]] : []),
      timeoutMilliseconds: ServerLink.stallMilliseconds)
    guard var sample = NodeSample(role: replies.first?.elements ?? []) else { return nil }
    sample.durationMilliseconds = TopologyMonitor.nowMilliseconds - start
    if let before, let socket = await open.tcpInfo {
      sample.wasRetransmitted = socket.tcpi_total_retrans != retransmissionCount
      retransmissionCount = socket.tcpi_total_retrans
      let timing = QueryTiming(
        elapsedMilliseconds: sample.durationMilliseconds, before: before, after: socket,
        wasRetransmitted: sample.wasRetransmitted)
      sample.durationMilliseconds = timing.durationMilliseconds
      sample.networkMilliseconds = timing.networkMilliseconds
    }
    let used = replies.last.flatMap(Self.cpuMilliseconds(in:))
    // The CPU time is doubled, because a fork or an eviction may get only a part of a busy core.
    if let used, let cpuMilliseconds {
      sample.workMilliseconds = 2 * max(0, used - cpuMilliseconds)
    }
    (isMaster, cpuMilliseconds) = (sample.isMaster, used)
    let isDue = commandTime.map { start - $0.readAt > Self.commandTimeAgeMillisecondsMax } ?? true
    if sample.isMaster, !sample.wasRetransmitted, isDue || sample.mayBeLate {
      let load = try await open.ask(
        [["INFO", "commandstats"], ["INFO", "stats"]],
        timeoutMilliseconds: ServerLink.stallMilliseconds)
      let elapsed = newCommandMilliseconds(in: load.first)
      sample.bytesPerSecond = load.last.map(Self.bytesPerSecond(in:)) ?? 0
      sample.workMilliseconds = sample.workMilliseconds.map { max($0, elapsed) }
    }
    return sample
  }

  /// The time spent in commands since the last call, with their waits for a CPU or the network.
  private mutating func newCommandMilliseconds(in info: RESPValue?) -> Int64 {
    let fields = (info?.text ?? "").split(separator: ",").filter { $0.hasPrefix("usec=") }
    let microseconds = fields.compactMap { UInt64($0.dropFirst(5)) }.reduce(0, &+)
    let total = Int64(microseconds / 1000)
    defer { commandTime = (total, TopologyMonitor.nowMilliseconds) }
    return max(0, total - (commandTime?.milliseconds ?? total))
  }

  /// Redis averages these rates over about two seconds, and includes replication.
  private static func bytesPerSecond(in info: RESPValue) -> Int64 {
    let kilobytes: [Double] = ["instantaneous_input_kbps", "instantaneous_output_kbps"]
      .compactMap { info.infoField($0).flatMap { Double($0) } }
    let sum = kilobytes.reduce(0, +)
    return (0..<1e12).contains(sum) ? Int64(sum * 1024) : 0
  }

  private static func cpuMilliseconds(in info: RESPValue) -> Int64? {
    let seconds: [Double] = [
      info.infoField("used_cpu_sys_main_thread") ?? info.infoField("used_cpu_sys"),
      info.infoField("used_cpu_user_main_thread") ?? info.infoField("used_cpu_user"),
    ].compactMap { $0.flatMap { Double($0) } }
    let sum = seconds.reduce(0, +)
    return seconds.count == 2 && (0..<1e12).contains(sum) ? Int64(sum * 1000) : nil
  }
}

extension NodeSample {
  fileprivate init?(role: [RESPValue]) {
    func offset(_ value: RESPValue) -> UInt64? { value.clampedInteger.map { UInt64(clamping: $0) } }
    switch (role.first?.text, role.count) {
    case ("master", 3): self.init(isMaster: true, offset: offset(role[1]))
    case ("slave", 5):
      self.init(isMaster: false, offset: role[3].text == "connected" ? offset(role[4]) : nil)
    default: return nil
    }
  }
}
