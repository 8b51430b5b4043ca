// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport

/// Adds hash tags to a sequence's keys, so that they spread over the shards while most multi-key
/// commands and transactions stay in one slot. The vocabulary's odd keys keep their own slots.
struct KeyPlacement {
  /// One slot on each of three equal shards, and another on the first.
  static let slots = [100, 200, 8000, 16_000].compactMap(HashSlot.init(index:))

  private static let tags = slots.map { Array("{\($0.tag)}".utf8) }

  private let plain: BlockingClient
  private let crossesSlots: Bool
  private var random: SeededGenerator
  /// The tag of the current run of commands.
  private var tag: [UInt8]
  /// The shard channels of one connection must be on one shard.
  private let channelTag: [UInt8]

  init(seed: UInt64, plain: BlockingClient, crossesSlots: Bool) {
    self.plain = plain
    self.crossesSlots = crossesSlots
    var random = SeededGenerator(seed: seed ^ 0x5107 << 48)
    tag = random.pick(Self.tags)
    channelTag = random.pick(Self.tags)
    self.random = random
  }

  /// Returns the sequence with hash tags, and with an expectation for each request.
  mutating func place(_ sequence: TestSequence) throws -> TestSequence {
    var model = ClusterModel(plain: plain, crossesSlots: crossesSlots)
    var otherModel = model
    let rounds = try sequence.rounds.map { round in
      Round(
        requests: try round.requests.map { try place($0, &model) },
        others: try round.others.map { try place($0, &otherModel, keepsTag: true) })
    }
    return TestSequence(seed: sequence.seed, rounds: rounds)
  }

  /// - Parameter keepsTag: True for the other connection, whose writes should hit watched keys.
  private mutating func place(
    _ request: Request, _ model: inout ClusterModel, keepsTag: Bool = false
  ) throws -> Request {
    if !keepsTag, random.oneIn(model.isBoundToSlot ? 25 : 5) { tag = random.pick(Self.tags) }
    let isSplit =
      ClusterModel.splitCommands.contains(request.name) && !model.isBoundToSlot
      || crossesSlots && request.name.hasPrefix("RENAME")
    let isScattered = !keepsTag && random.oneIn(isSplit ? 2 : 20)
    let hasOnlyShardChannels = ["SSUBSCRIBE", "SUNSUBSCRIBE"].contains(request.name)
    var placed = request
    for (index, argument) in request.arguments.enumerated().dropFirst() {
      if hasOnlyShardChannels || argument.starts(with: "channel:".utf8) {
        placed.arguments[index] += channelTag
      } else if Vocabulary.isKey(argument) {
        placed.arguments[index] += isScattered ? random.pick(Self.tags) : tag
      }
    }
    placed.cluster = try model.expectation(for: placed)
    return placed
  }
}
