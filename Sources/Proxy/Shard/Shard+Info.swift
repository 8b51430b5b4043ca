// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// `INFO` and `CONFIG GET`: the master is asked once for all clients, and the daemon replaces what
// it must say itself.
extension Shard {
  /// Answers `INFO`. The client never waits for another master: without one the answer has what the
  /// daemon knows by itself, and leaves out the rest.
  func takeInfo(_ client: Client, _ arguments: RequestArguments) -> Taken {
    let request = InfoRequest(arguments)
    guard let words = request.words else {
      reply(client, request, nil)
      return .done
    }
    switch memory.answers.find(words, nowMilliseconds: now) {
    case .fresh(let answer):
      give(client, answer, request)
      return .done
    case .asked, .stale:
      // Nobody knows how long a new master would take.
      guard mayHearSoon, !client.isFailingFast else {
        reply(client, request, nil)
        return .done
      }
      if askMaster(client, words) { return .wait(.answer) }
      guard waitsBriefly(client) else {
        reply(client, request, nil)
        return .done
      }
      return .wait(.retry)
    }
  }

  /// There is a master, or the first one is being looked for.
  private var mayHearSoon: Bool {
    view.isServing || isFirstMasterAwaited
  }

  func give(_ client: Client, _ answer: MasterAnswers.Answer, _ request: InfoRequest) {
    switch answer {
    case .info(let text): reply(client, request, text)
    case .error(let frame) where !isNotKnowing(frame): reply(client) { $0 += frame }
    case .error, .settings: reply(client, request, nil)
    case .unusable: reply(client) { $0.writeError(ErrorReply.answerTooLarge("INFO")) }
    }
  }

  /// Whether an ACL forbids the daemon to ask, or Redis cannot answer now. That is no reason to
  /// hide what the daemon itself knows.
  private func isNotKnowing(_ frame: [UInt8]) -> Bool {
    isRefusedByACL(frame)
      || frame.withUnsafeBytes { ServerReply.read($0, isScript: false) != .passThrough }
  }

  private func isRefusedByACL(_ frame: [UInt8]) -> Bool {
    frame.starts(with: "-NOPERM".utf8) || frame.starts(with: "-ERR unknown command".utf8)
  }

  /// `text`: what the master says; nil: it says nothing.
  func reply(_ client: Client, _ request: InfoRequest, _ text: InfoText?) {
    let (version, figures) = (client.version, hostFigures)
    reply(client) { $0.writeVerbatim(self.bytes(of: request, text, figures), version) }
  }

  func bytes(
    of request: InfoRequest, _ text: InfoText?, _ figures: ShardStatistics
  ) -> [UInt8] {
    var out: [UInt8] = []
    if let text {
      text.write(to: &out) { self.value($0, figures) }
    } else {
      for section in ownSections(figures) where request.includes(section.name) {
        write(section, to: &out)
      }
    }
    let own = Section(name: "Holdfast", lines: holdfastLines(figures))
    if request.includes(own.name) { write(own, to: &out) }
    return out
  }

  private struct Section {
    let name: String
    let lines: [(String, Any)]
  }

  private func write(_ section: Section, to out: inout [UInt8]) {
    if !out.isEmpty { out += "\r\n".utf8 }
    out += "# \(section.name)\r\n".utf8
    for (name, value) in section.lines { out += "\(name):\(value)\r\n".utf8 }
  }

  func value(_ field: InfoText.Field, _ figures: ShardStatistics) -> String {
    switch field {
    case .mode, .serverMode: "standalone"
    case .port: "\(configuration.port)"
    case .clients: "\(figures.clients)"
    case .clientsMax: "\(configuration.hostClientsMax)"
    case .blocked: "\(figures.blocked)"
    case .connections: "\(figures.connections)"
    case .commands: "\(figures.commands.addingClamped(figures.answeredHere))"
    case .rejected: "\(figures.refusedConnections)"
    case .role: "master"
    case .cluster: "0"
    }
  }

  /// What the daemon knows without a master.
  private func ownSections(_ figures: ShardStatistics) -> [Section] {
    func lines(_ fields: InfoText.Field...) -> [(String, Any)] {
      fields.map { ($0.rawValue, value($0, figures)) }
    }
    let version = memory.version.map { [("redis_version", $0 as Any)] } ?? []
    return [
      Section(name: "Server", lines: version + lines(.mode, .port)),
      Section(name: "Clients", lines: lines(.clients, .clientsMax, .blocked)),
      // Requests wait here while a master loads its data, so apps need not look at `loading`.
      Section(name: "Persistence", lines: [("loading", 0)]),
      Section(name: "Stats", lines: lines(.connections, .commands, .rejected)),
      Section(name: "Replication", lines: lines(.role)),
      Section(name: "Cluster", lines: lines(.cluster)),
    ]
  }

  private func holdfastLines(_ figures: ShardStatistics) -> [(String, Any)] {
    let process = currentProcess
    return [
      ("holdfast_version", configuration.version),
      ("holdfast_state", isUsable(figures) ? "serving" : "waiting"),
      ("holdfast_generation", view.generation),
      ("holdfast_master", view.address.map { "\($0)" } ?? ""),
      ("holdfast_clients", figures.clients), ("holdfast_commands", figures.commands),
      ("holdfast_resent", figures.resent), ("holdfast_uncertain", figures.uncertain),
      ("holdfast_nomaster", figures.noMaster), ("holdfast_overloaded", figures.overloaded),
      ("holdfast_process_id", process.id),
      ("holdfast_uptime_in_seconds", process.uptimeSeconds),
      ("holdfast_used_memory_rss", process.residentBytes),
      ("holdfast_used_cpu_sys", process.systemSeconds),
      ("holdfast_used_cpu_user", process.userSeconds),
    ]
  }

  /// The kernel is asked at most once a second.
  private var currentProcess: ProcessFacts {
    memory.answers.processFacts(at: now, host.processFacts)
  }

  // MARK: Asking the master

  /// Lets a client wait for the master's answer, and asks the master if that is not done yet.
  /// False: no master can be asked now.
  func askMaster(_ client: Client, _ words: [[UInt8]]) -> Bool {
    if case .asked(let id) = memory.answers.find(words, nowMilliseconds: now), links[id] != nil {
      memory.answers.wait(client.id)
      return true
    }
    guard view.isServing, let link = linkForQuestions(of: client),
      let number = memory.answers.ask(words, on: link.id, nowMilliseconds: now)
    else { return false }
    var bytes: [UInt8] = []
    bytes.writeCommand(words)
    bytes.withUnsafeBytes { enqueue($0, .nobody, number, .question, on: link) }
    memory.answers.wait(client.id)
    return true
  }

  /// The client's own link, so that the answer is not older than its last command; or any other.
  private func linkForQuestions(of client: Client) -> Link? {
    if let own = sharedLink(of: client), own.isReady { return own }
    return links.all.first { $0.isShared && $0.isReady }
  }

  // MARK: CONFIG GET

  func takeConfigGet(_ client: Client, _ arguments: RequestArguments) -> Taken {
    let names = SettingNames.names(arguments)
    guard names.contains(where: { ownSetting($0) == nil }) else {
      give(client, names.map { ($0, []) })
      return .done
    }
    let words = [Array("CONFIG".utf8), Array("GET".utf8)] + names
    let finding = memory.answers.find(words, nowMilliseconds: now)
    switch finding {
    case .fresh(.error(let frame))
    where frame.withUnsafeBytes(isNotNow) && !client.isFailingFast:
      client.retryMilliseconds = now + 100
      return .wait(.retry)
    case .fresh(let answer):
      give(client, answer, names)
      return .done
    case .stale(.error(let frame)?) where client.isFailingFast:
      reply(client) { $0 += frame }
      return .done
    case .asked, .stale:
      guard view.isServing else { return awaitMaster(client) }
      guard !client.isFailingFast else {
        return rejectNoMaster(client, waitReason)
      }
      if askMaster(client, words) { return .wait(.answer) }
      guard linkForQuestions(of: client) != nil else { return awaitMaster(client) }
      // As many questions are under way as there may be.
      client.retryMilliseconds = now + 20
      return .wait(.retry)
    }
  }

  func give(_ client: Client, _ answer: MasterAnswers.Answer, _ names: [[UInt8]]) {
    switch answer {
    case .settings(let pairs): give(client, pairs)
    case .error(let frame):
      let known = names.filter { settingWithoutRedis($0) != nil }
      guard isRefusedByACL(frame), !known.isEmpty else { return reply(client) { $0 += frame } }
      give(client, known.map { ($0, Array((settingWithoutRedis($0) ?? "").utf8)) })
    case .unusable, .info:
      reply(client) { $0.writeError(ErrorReply.answerTooLarge("CONFIG GET")) }
    }
  }

  func give(_ client: Client, _ pairs: [(name: [UInt8], value: [UInt8])]) {
    let version = client.version
    reply(client) { out in
      out.writeMapHeader(pairs.count, version)
      for (name, value) in pairs {
        out.writeBulk(name)
        if let own = self.ownSetting(name) { out.writeBulk(own) } else { out.writeBulk(value) }
      }
    }
  }

  /// What the daemon decides for its clients, whatever Redis is set to.
  private func ownSetting(_ name: [UInt8]) -> String? {
    switch String(decoding: name, as: UTF8.self).lowercased() {
    case "timeout": "\(configuration.idleClientMilliseconds / 1000)"
    case "maxclients": "\(configuration.hostClientsMax)"
    default: nil
    }
  }

  /// What the daemon knows of a setting where an ACL forbids it to ask Redis.
  private func settingWithoutRedis(_ name: [UInt8]) -> String? {
    if name.elementsEqual("databases".utf8) {
      return "\(max(configuration.databasesMax, configuration.database + 1))"
    }
    return ownSetting(name)
  }
}
