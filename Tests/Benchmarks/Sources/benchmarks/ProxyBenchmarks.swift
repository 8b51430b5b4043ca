// SPDX-License-Identifier: Apache-2.0

/// Commands through a worker with one master and asynchronous writes, without I/O.
enum ProxyBenchmarks {
  static func all() throws -> [Benchmark] {
    var benchmarks: [Benchmark] = []
    for load in Load.all {
      benchmarks.append(
        try make("GET", load, request: Sample.get, reply: Sample.bulk(bodyBytes: 300)))
      benchmarks.append(
        try make("SETEX", load, request: Sample.setEx(bodyBytes: 300), reply: Sample.ok))
      benchmarks.append(
        try make(
          "SESSION.GET", load, request: Sample.sessionGet,
          reply: Sample.sessionFields(bodyBytes: 300),
          first: Sample.sessionFields(bodyBytes: 300, isFirst: true),
          answer: Sample.session(bodyBytes: 300)))
    }
    return benchmarks
  }

  /// How long the loss of all links holds a shard up, some times over, while 800 clients have sent
  /// 200 commands each. The links take as many of them as the settings allow: 100,000.
  static func losses() throws -> [(name: String, commands: Int, duration: Duration)] {
    let loads = [("GET", Sample.get), ("SETEX", Sample.setEx(bodyBytes: 300))]
    return try (0..<9).flatMap { _ in
      try loads.map { name, request in
        let rig = try ProxyRig(clients: 800, pipeline: 200, request: request, reply: Sample.ok)
        let loss = try rig.loseLinks()
        return (name, loss.commands, loss.duration)
      }
    }
  }

  /// How many clients, and how many commands each of them sends at once.
  private struct Load {
    let name: String
    let clients: Int
    let pipeline: Int

    static let all = [
      Load(name: "1 client", clients: 1, pipeline: 1),
      Load(name: "50 clients", clients: 50, pipeline: 1),
      Load(name: "1 client, pipeline 16", clients: 1, pipeline: 16),
      Load(name: "50 clients, pipeline 16", clients: 50, pipeline: 16),
    ]
  }

  /// - Parameters:
  ///   - first: Redis' reply to the very first command, where it is another one.
  ///   - answer: What the client gets, where it is not Redis' reply.
  private static func make(
    _ command: String, _ load: Load, request: [UInt8], reply: [UInt8], first: [UInt8]? = nil,
    answer: [UInt8]? = nil
  ) throws -> Benchmark {
    let rig = try ProxyRig(
      clients: load.clients, pipeline: load.pipeline, request: request, reply: reply, first: first,
      answerBytes: (answer ?? reply).count)
    let count = load.clients * load.pipeline
    return Benchmark(
      name: "\(command) 300 B, \(load.name)\(Deployment.asynchronousSuffix)",
      batch: Work(count: count, byteCount: count * (request.count + reply.count))
    ) { try rig.turn() }
  }
}
