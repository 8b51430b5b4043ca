// SPDX-License-Identifier: Apache-2.0
import Doctor
import RESP

/// Commands through a worker whose keys are spread over a deployment's shards, without I/O.
struct DeploymentBenchmarks {
  let deployment: Deployment
  private let clientCount = 50
  private let bodyBytes = 300

  static func all() -> [Benchmark] {
    [
      Deployment(kind: .sentinel), Deployment(kind: .cluster),
      Deployment(kind: .cluster, isRecommended: false),
    ].flatMap { Self(deployment: $0).benchmarks() }
  }

  private func benchmarks() -> [Benchmark] {
    let value = Sample.bulk(bodyBytes: bodyBytes)
    let body = String(repeating: "x", count: bodyBytes)
    var benchmarks: [Benchmark] = []
    for pipeline in [1, 16] {
      benchmarks += [
        make("GET", pipeline: pipeline, reply: value) { ["GET", key($0)] },
        make("SETEX", pipeline: pipeline, reply: Sample.ok) { ["SETEX", key($0), "7200", body] },
      ]
    }
    let values = Array("*3\r\n".utf8) + Sample.repeated(value, 3)
    return benchmarks + [
      make("MGET 3 x", reply: values) { ["MGET", key(3 * $0), key(3 * $0 + 1), key(3 * $0 + 2)] },
      make("SESSION.GET", reply: Sample.session(bodyBytes: bodyBytes)) {
        ["SESSION.GET", name($0, prefix: "", digits: 64)]
      },
    ]
  }

  /// - Parameters:
  ///   - reply: What a client receives for each command.
  ///   - request: Returns the arguments of the command with this number in a batch.
  private func make(
    _ command: String, pipeline: Int = 1, reply: [UInt8], request: @escaping (Int) -> [String]
  ) -> Benchmark {
    let count = clientCount * pipeline
    let load = "\(clientCount) clients" + (pipeline > 1 ? ", pipeline \(pipeline)" : "")
    // The first batch creates the rig, so that valgrind does not run the setup of other benchmarks.
    var rig: DeploymentRig?
    return Benchmark(
      name: "\(command) \(bodyBytes) B, \(load)\(deployment.suffix)",
      batch: Work(
        count: count, byteCount: count * (Sample.command(request(0)).count + reply.count))
    ) {
      if rig == nil {
        let requests = (0..<clientCount).map { client in
          (0..<pipeline).flatMap { Sample.command(request(client * pipeline + $0)) }
        }
        rig = try DeploymentRig(
          deployment, requests: requests, replies: Sample.repeated(reply, pipeline),
          bodyBytes: bodyBytes)
      }
      try rig?.runIteration()
    }
  }

  /// A key that is as long as ``Sample/key``.
  private func key(_ number: Int) -> String { name(number, prefix: "session:", digits: 32) }

  /// Returns a name without a hash tag. Consecutive numbers are on different shards.
  private func name(_ number: Int, prefix: String, digits: Int) -> String {
    var candidate = number << 16
    while true {
      let hex = String(candidate, radix: 16)
      let name = prefix + String(repeating: "f", count: digits - hex.count) + hex
      let shard = deployment.shard(ofSlot: HashSlot(key: name.utf8).index)
      if shard == number % deployment.shardCount { return name }
      candidate += 1
    }
  }
}
