// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Answers `INFO` and `CONFIG GET` with the master's reply, replacing the daemon's own fields.
struct InfoCommands: WorkerComponent {
  let context: WorkerContext
  let inspector: Inspector

  /// `INFO` never waits for a failover. Without a master, the reply has only the daemon's own
  /// fields.
  func handleInfo(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    let upstream = route(client)
    let request = InfoRequest(arguments)
    guard let words = request.words else {
      replyInfo(client, request, nil)
      return .done
    }
    switch upstream.answers.find(words, nowMilliseconds: now) {
    case .fresh(let answer):
      give(client, answer, request)
      return .done
    case .asked, .stale:
      // A new master could take arbitrarily long.
      guard upstream.view.isServing || upstream.isFirstMasterAwaited, !client.isFailingFast else {
        replyInfo(client, request, nil)
        return .done
      }
      if upstream.askMaster(client, words) { return .wait(.answer) }
      guard context.waitsBriefly(client) else {
        replyInfo(client, request, nil)
        return .done
      }
      return .wait(.retry)
    }
  }

  private func give(_ client: Client, _ answer: MasterAnswers.Answer, _ request: InfoRequest) {
    switch answer {
    case .info(let text): replyInfo(client, request, text)
    case .error(let frame) where !isUnavailable(frame): context.reply(client) { $0 += frame }
    case .error, .settings: replyInfo(client, request, nil)
    case .unusable: context.reply(client) { $0.writeError(ErrorReply.answerTooLarge("INFO")) }
    }
  }

  /// Whether an ACL forbids the command or Redis cannot answer now. The daemon's own fields are
  /// still reported.
  private func isUnavailable(_ frame: [UInt8]) -> Bool {
    isRefusedByACL(frame)
      || frame.withUnsafeBytes { ServerReply.read($0, isScript: false) != .passThrough }
  }

  private func isRefusedByACL(_ frame: [UInt8]) -> Bool {
    frame.starts(with: "-NOPERM".utf8) || frame.starts(with: "-ERR unknown command".utf8)
  }

  /// `text` is the master's reply, if there is one.
  private func replyInfo(_ client: Client, _ request: InfoRequest, _ text: InfoText?) {
    let (version, statistics) = (client.version, inspector.hostStatistics)
    context.reply(client) {
      $0.writeVerbatim(infoText(of: request, text, statistics, client.upstream), version)
    }
  }

  private func infoText(
    of request: InfoRequest, _ text: InfoText?, _ statistics: WorkerStatistics, _ upstream: Upstream
  ) -> [UInt8] {
    var out: [UInt8] = []
    if let text {
      text.write(to: &out) { self.fieldValue($0, statistics) }
    } else {
      for section in ownSections(statistics, upstream) where request.includes(section.name) {
        writeSection(section, to: &out)
      }
    }
    let own = Section(name: "Holdfast", lines: holdfastLines(statistics, upstream))
    if request.includes(own.name) { writeSection(own, to: &out) }
    return out
  }

  private struct Section {
    let name: String
    let lines: [(String, Any)]
  }

  private func writeSection(_ section: Section, to out: inout [UInt8]) {
    if !out.isEmpty { out += "\r\n".utf8 }
    out += "# \(section.name)\r\n".utf8
    for (name, value) in section.lines { out += "\(name):\(value)\r\n".utf8 }
  }

  private func fieldValue(_ field: InfoText.Field, _ statistics: WorkerStatistics) -> String {
    switch field {
    case .mode, .serverMode: "standalone"
    case .port: "\(configuration.port)"
    case .clients: "\(statistics.clients)"
    case .clientsMax: "\(configuration.hostClientsMax)"
    case .blocked: "\(statistics.blocked)"
    case .connections: "\(statistics.connections)"
    case .commands: "\(statistics.commands.addingClamped(statistics.answeredHere))"
    case .rejected: "\(statistics.refusedConnections)"
    case .role: "master"
    case .cluster: "0"
    }
  }

  private func ownSections(_ statistics: WorkerStatistics, _ upstream: Upstream) -> [Section] {
    func lines(_ fields: InfoText.Field...) -> [(String, Any)] {
      fields.map { ($0.rawValue, fieldValue($0, statistics)) }
    }
    let version = upstream.primed.version.map { [("redis_version", $0 as Any)] } ?? []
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

  private func holdfastLines(_ statistics: WorkerStatistics, _ upstream: Upstream) -> [(
    String, Any
  )] {
    let process = upstream.answers.processFacts(at: now, context.host.processFacts)
    return [
      ("holdfast_version", configuration.version),
      ("holdfast_state", inspector.isUsable(statistics) ? "serving" : "waiting"),
      ("holdfast_generation", upstream.view.generation),
      ("holdfast_master", upstream.view.address.map { "\($0)" } ?? ""),
      ("holdfast_clients", statistics.clients), ("holdfast_commands", statistics.commands),
      ("holdfast_resent", statistics.resent), ("holdfast_uncertain", statistics.uncertain),
      ("holdfast_nomaster", statistics.noMaster), ("holdfast_overloaded", statistics.overloaded),
      ("holdfast_process_id", process.id), ("holdfast_uptime_in_seconds", process.uptimeSeconds),
      ("holdfast_used_memory_rss", process.residentBytes),
      ("holdfast_used_cpu_sys", process.systemSeconds),
      ("holdfast_used_cpu_user", process.userSeconds),
    ]
  }

  func handleConfigGet(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    let upstream = route(client)
    let names = SettingNames.names(arguments)
    guard names.contains(where: { ownSetting($0) == nil }) else {
      give(client, names.map { ($0, []) })
      return .done
    }
    let words = [Array("CONFIG".utf8), Array("GET".utf8)] + names
    let finding = upstream.answers.find(words, nowMilliseconds: now)
    switch finding {
    case .fresh(.error(let frame))
    where frame.withUnsafeBytes(ServerReply.isTransient) && !client.isFailingFast:
      client.retryMilliseconds = now + 100
      return .wait(.retry)
    case .fresh(let answer):
      give(client, answer, names)
      return .done
    case .stale(.error(let frame)?) where client.isFailingFast:
      context.reply(client) { $0 += frame }
      return .done
    case .asked, .stale:
      guard upstream.view.isServing else { return upstream.awaitMaster(client) }
      guard !client.isFailingFast else {
        return context.rejectNoMaster(client, upstream.waitReason)
      }
      if upstream.askMaster(client, words) { return .wait(.answer) }
      guard upstream.linkForQuestions(of: client) != nil else {
        return upstream.awaitMaster(client)
      }
      // The limit on pending questions is reached.
      client.retryMilliseconds = now + 20
      return .wait(.retry)
    }
  }

  private func give(_ client: Client, _ answer: MasterAnswers.Answer, _ names: [[UInt8]]) {
    switch answer {
    case .settings(let pairs): give(client, pairs)
    case .error(let frame):
      let known = names.filter { settingWithoutRedis($0) != nil }
      guard isRefusedByACL(frame), !known.isEmpty else {
        return context.reply(client) { $0 += frame }
      }
      give(client, known.map { ($0, Array((settingWithoutRedis($0) ?? "").utf8)) })
    case .unusable, .info:
      context.reply(client) { $0.writeError(ErrorReply.answerTooLarge("CONFIG GET")) }
    }
  }

  private func give(_ client: Client, _ pairs: [(name: [UInt8], value: [UInt8])]) {
    let version = client.version
    context.reply(client) { out in
      out.writeMapHeader(pairs.count, version)
      for (name, value) in pairs {
        out.writeBulk(name)
        if let own = self.ownSetting(name) { out.writeBulk(own) } else { out.writeBulk(value) }
      }
    }
  }

  /// Returns a setting that the daemon determines, regardless of Redis' value.
  private func ownSetting(_ name: [UInt8]) -> String? {
    switch String(decoding: name, as: UTF8.self).lowercased() {
    case "timeout": "\(configuration.idleClientMilliseconds / 1000)"
    case "maxclients": "\(configuration.hostClientsMax)"
    default: nil
    }
  }

  /// Returns a fallback for a setting that an ACL forbids reading from Redis.
  private func settingWithoutRedis(_ name: [UInt8]) -> String? {
    if name.elementsEqual("databases".utf8) {
      return "\(max(configuration.databasesMax, configuration.database + 1))"
    }
    return ownSetting(name)
  }
}
