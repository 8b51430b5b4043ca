// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Sessions
import Wording

/// Checks dependencies and conflicts between keys, and the files and commands that they name.
extension Reader {
  mutating func validate() {
    let wrong = Set(problems.compactMap(\.key))
    // An unusable file may contain the Redis or sentinel address.
    if !problems.contains(where: { $0.key == nil }) { checkTarget(wrong) }
    check(login: "sentinel", settings.sentinel.username, settings.sentinel.passwordFile)
    check(login: "redis", settings.redis.username, settings.redis.passwordFile)
    check(secret: settings.listen.passwordFile, "listen.passwordFile")
    checkTCP(wrong)
    checkMetrics(wrong)
    check(settings.sentinel.tls, "sentinel.tls", wrong)
    check(settings.redis.tls, "redis.tls", wrong)
    readEncryptionKeys()
    checkBounds(wrong)
    checkCommands()
    checkDurability()
    checkHostLoss()
    checkSessionLease()
    checkSlowNodes()
    if settings.failover.spreadsMasters, !settings.cluster.isEnabled {
      complain(
        about: "failover.spreadMasters", "requires cluster.addresses; otherwise set it to false")
    }
    checkAddressMap()
  }

  /// Rejects a setting, or one of its values, that cannot work behind a fixed address. Returns
  /// whether it is allowed.
  @discardableResult
  private mutating func requireTopology(
    for key: String, value: String? = nil, otherwise fix: String
  ) -> Bool {
    guard settings.redis.address != nil else { return true }
    let subject = value.map { "\($0) " } ?? ""
    complain(about: key, "\(subject)requires Sentinel or a cluster; with redis.address, \(fix)")
    return false
  }

  private mutating func checkHostLoss() {
    let (key, limit) = ("failover.hostLossMilliseconds", settings.failover.hostLossMilliseconds)
    guard limit > 0, requireTopology(for: key, otherwise: "set it to 0") else { return }
    if !settings.failover.usesFastFailover {
      complain(about: key, "requires failover.fastFailover: true")
    } else if limit < HostLossTiming.recommendedMilliseconds {
      complain(about: key, "must be 0, or at least \(HostLossTiming.recommendedMilliseconds)")
    }
  }

  private mutating func checkSessionLease() {
    let key = "failover.sessionLeaseMilliseconds"
    let length = settings.gateway.proxy.sessionLeaseMilliseconds
    guard length > 0, requireTopology(for: key, otherwise: "set it to 0") else { return }
    if length < 1000 {
      complain(about: key, "must be 0, or at least 1000")
    }
  }

  private mutating func checkSlowNodes() {
    guard settings.failover.avoidsSlowNodes else { return }
    requireTopology(for: "failover.avoidSlowNodes", otherwise: "set it to false")
  }

  private mutating func checkAddressMap() {
    let key = "redis.addressMap"
    if !settings.redis.addressMap.isEmpty { requireTopology(for: key, otherwise: "remove it") }
    let announced = settings.redis.addressMap.map(\.announced.description)
    var seen: Set<String> = []
    if let repeated = announced.first(where: { !seen.insert($0).inserted }) {
      complain(about: key, "lists \(repeated) more than once; remove one of the entries")
    }
  }

  /// Behind a fixed address, nothing says which replica a failover would promote.
  private mutating func checkDurability() {
    let key = "durability.replicas"
    if settings.durability.replicas == .inSync {
      requireTopology(for: key, value: "in-sync", otherwise: "set it to connected, all or a number")
    } else if settings.durability.replicas == .connected, settings.redis.address == nil {
      complain(about: key, "connected requires redis.address; otherwise set it to in-sync")
    }
  }

  /// An unknown command would silently allow nothing.
  private mutating func checkCommands() {
    let lists = [
      ("commands.allow", settings.commands.open),
      ("access.rules", settings.access.rules.flatMap(\.commands)),
    ]
    for (path, names) in lists {
      for name in names where !hasTooManyProblems {
        if let problem = CommandNames.problem(with: name) { complain(about: path, problem) }
      }
    }
  }

  private mutating func readEncryptionKeys() {
    let path = "sessions.encryptionKeyFiles"
    let isPlain = settings.encryptionKeyFiles.first == Format<String>.plainKey
    var keys: [EncryptionKeys.Key] = []
    for file in settings.encryptionKeyFiles.dropFirst(isPlain ? 1 : 0) {
      do throws(SecretFileError) {
        let digits = FileText.trimmed(try SecretFile(file).read())
        guard let key = EncryptionKeys.Key(hexadecimal: digits) else {
          complain(
            about: path,
            "\(file) must contain 64 hexadecimal digits; generate a key with openssl rand -hex 32")
          continue
        }
        keys.append(key)
      } catch {
        complain(about: path, "cannot use \(error)")
      }
    }
    settings.gateway.proxy.sessions.encryptionKeys = EncryptionKeys(keys, isWriting: !isPlain)
  }

  private mutating func checkTarget(_ wrong: Set<String>) {
    // So may a misspelled key, or a section that was given a value.
    let isMisspelt = wrong.contains { key in
      KeyTable.byPath[key] == nil
        && ["sentinel", "redis", "cluster"].contains { key.hasPrefix($0) }
    }
    guard !isMisspelt, !wrong.contains("cluster.addresses") else { return }
    guard !settings.cluster.isEnabled else { return checkCluster(wrong) }
    checkUnused(["databases"], of: "cluster", without: "addresses")
    for path in ["cluster.splitTransactions", "cluster.renameAcrossSlots"] where !hasDefault(path) {
      complain(about: path, "requires a cluster; remove it until this host uses cluster.addresses")
    }
    let isSentinel = !settings.sentinel.addresses.isEmpty
    if wrong.isDisjoint(with: ["sentinel.addresses", "redis.address"]) {
      if isSentinel, settings.redis.address != nil {
        complain(
          about: "redis.address",
          "conflicts with sentinel.addresses (\(source(of: "sentinel.addresses"))); remove one of "
            + "them"
        )
      } else if !isSentinel, settings.redis.address == nil {
        problems.append(.noServers)
      }
    }
    if isSentinel, settings.sentinel.master.isEmpty, !wrong.contains("sentinel.master") {
      problems.append(
        .init(
          "sentinel.master: missing; set it (or --master) to the NAME in Sentinel's `sentinel "
            + "monitor NAME` line",
          key: "sentinel.master"))
    }
  }

  private mutating func checkCluster(_ wrong: Set<String>) {
    let origin = "cluster.addresses (\(source(of: "cluster.addresses")))"
    // Credentials also set `sentinel.*` keys, without the user asking for Sentinel.
    for path in KeyTable.all.map(\.path)
    where (path.hasPrefix("sentinel.") || path == "redis.address") && !hasDefault(path) {
      if case .credential = source(of: path) { continue }
      complain(about: path, "conflicts with \(origin); remove one of them")
    }
    guard settings.cluster.databases == .reject, !wrong.contains("cluster.databases") else {
      return
    }
    // The default of `sessions.database` is not 0, and does not apply to a cluster.
    for (path, database) in zip(["redis.database", "sessions.database"], settings.databases)
    where database != 0 && !hasDefault(path) {
      complain(
        about: path, "a cluster has only database 0; set it to 0, or set cluster.databases to fold")
    }
  }

  private mutating func check(login section: String, _ username: String?, _ passwordFile: String?) {
    if username != nil, passwordFile == nil {
      complain(
        about: "\(section).username",
        "requires \(section).passwordFile, or the systemd credential \(section)-password (visible "
          + "only inside the service)"
      )
    }
    check(secret: passwordFile, "\(section).passwordFile")
  }

  private mutating func check(secret file: String?, _ path: String) {
    guard let file else { return }
    do throws(SecretFileError) {
      _ = try SecretFile(file).read()
    } catch {
      complain(about: path, "cannot use \(error)")
    }
  }

  private mutating func checkTCP(_ wrong: Set<String>) {
    let tcp = settings.tcp
    guard wrong.isDisjoint(with: ["tcp.address", "tcp.tls"]) else { return }
    guard tcp.address != nil else {
      return checkUnused(
        ["passwordFile", "tls", "certificateFile", "keyFile"], of: "tcp", without: "address")
    }
    if tcp.passwordFile == nil, !wrong.contains("tcp.passwordFile") {
      complain(
        about: "tcp.address", "requires tcp.passwordFile, because every local user can connect")
    }
    check(secret: tcp.passwordFile, "tcp.passwordFile")
    for (name, file) in [("certificateFile", tcp.certificateFile), ("keyFile", tcp.keyFile)] {
      let path = "tcp.\(name)"
      if let file, !tcp.tls {
        complain(about: path, "\(file) is not used; set tcp.tls to true, or remove this key")
      } else if let file {
        check(readable: file, path)
      } else if tcp.tls, !wrong.contains(path) {
        complain(about: "tcp.tls", "requires \(path)")
      }
    }
  }

  /// A user who sets one of these keys believes that the port is open.
  private mutating func checkUnused(_ names: [String], of section: String, without key: String) {
    for path in names.map({ "\(section).\($0)" }) where !hasDefault(path) {
      complain(about: path, "has no effect; set \(section).\(key), or remove this key")
    }
  }

  private mutating func checkMetrics(_ wrong: Set<String>) {
    let metrics = settings.metrics
    guard !wrong.contains("metrics.listen") else { return }
    let files = [("certificateFile", metrics.certificateFile), ("keyFile", metrics.keyFile)]
    guard let listen = metrics.listen else {
      return checkUnused(
        ["passwordFile", "certificateFile", "keyFile"], of: "metrics", without: "listen")
    }
    check(secret: metrics.passwordFile, "metrics.passwordFile")
    for (name, file) in files {
      if let file { check(readable: file, "metrics.\(name)") }
    }
    let others = [
      ("tcp.address", settings.tcp.address?.description), ("listen.path", settings.listen.path),
    ]
    for (key, address) in others where address == listen {
      complain(
        about: "metrics.listen", "\(listen) is already used by \(key); choose another address")
    }
    let isOpen = NodeAddress(written: listen).map { !$0.isLocalhost } ?? false
    let isEncrypted = metrics.certificateFile != nil && metrics.keyFile != nil
    let missing = ([("passwordFile", metrics.passwordFile)] + files)
      .filter { $0.1 == nil && !wrong.contains("metrics.\($0.0)") }.map { "metrics.\($0.0)" }
    if isOpen {
      guard !missing.isEmpty else { return }
      complain(
        about: "metrics.listen",
        "\(listen) is reachable from other hosts, so it requires \(listed(missing, joiner: "and"))")
    } else if !isEncrypted, let (given, _) = files.first(where: { $0.1 != nil }) {
      complain(
        about: "metrics.\(given)",
        "requires metrics.\(given == "keyFile" ? "certificateFile" : "keyFile")")
    }
  }

  private mutating func check(readable file: String, _ path: String) {
    do throws(Files.Failure) {
      _ = try Files.read(file, bytesMax: 1 << 20)
    } catch {
      complain(about: path, "cannot use \(file): \(error.reason)")
    }
  }

  private mutating func check(_ tls: Settings.TLS, _ section: String, _ wrong: Set<String>) {
    guard !wrong.contains("\(section).enabled") else { return }
    let files = [
      ("caFile", tls.caFile), ("certificateFile", tls.certificateFile), ("keyFile", tls.keyFile),
    ]
    for (name, file) in files {
      guard let file else { continue }
      let path = "\(section).\(name)"
      guard tls.enabled else {
        // A user who names files believes that the connection is encrypted.
        complain(about: path, "has no effect; set \(section).enabled to true, or remove this key")
        continue
      }
      check(readable: file, path)
    }
    guard tls.enabled, (tls.certificateFile == nil) != (tls.keyFile == nil) else { return }
    let (given, missing) =
      tls.keyFile == nil ? ("certificateFile", "keyFile") : ("keyFile", "certificateFile")
    complain(about: "\(section).\(given)", "requires \(section).\(missing)")
  }

  private mutating func checkBounds(_ wrong: Set<String>) {
    let proxy = settings.gateway.proxy
    let bounds: [(lower: String, Int, upper: String, Int)] = [
      ("pool.sparesPerWorker", proxy.sparesMax, "pool.leasedPerWorker", proxy.dedicatedMax),
      (
        "sessions.idleSeconds", Int(proxy.sessions.idleSeconds), "sessions.absoluteSeconds",
        Int(proxy.sessions.absoluteSeconds)
      ),
      (
        "limits.inFlightPerClient", proxy.inFlightPerClientMax, "limits.inFlightTotal",
        proxy.inFlightMax
      ),
      (
        "limits.requestBytes", proxy.requestBytesMax, "limits.inFlightBytesPerClient",
        proxy.inFlightBytesPerClientMax
      ),
      (
        "limits.inFlightBytesPerClient", proxy.inFlightBytesPerClientMax,
        "limits.inFlightBytesTotal", proxy.inFlightBytesMax
      ),
    ]
    for (lower, low, upper, high) in bounds where low > high {
      guard !wrong.contains(lower), !wrong.contains(upper) else { continue }
      // The default of this key does not bound a single request, for which there is always room.
      if upper == "limits.inFlightBytesTotal", hasDefault(upper) { continue }
      let isSize = lower.contains("Bytes")
      let lowText = isSize ? Bytes.text(low) : "\(low)"
      let highText = isSize ? Bytes.text(high) : "\(high)"
      let path = source(of: lower) == .unset ? upper : lower
      complain(about: path, "\(lower) (\(lowText)) must not exceed \(upper) (\(highText))")
    }
  }

  private func hasDefault(_ path: String) -> Bool {
    KeyTable.byPath[path].map { $0.text(settings) == $0.text(Settings()) } ?? true
  }

  func source(of path: String) -> Source { sources[path] ?? .unset }

  /// Adds a problem, with the place where the key was set, if any.
  private mutating func complain(about path: String, _ text: String) {
    let source = source(of: path)
    // A variable from a file with Windows line endings ends in an invisible CR.
    let text = text.replacing("\r", with: "<CR>")
    if source == .unset {
      problems.append(.init("\(path): \(text)", key: path))
    } else {
      complain(at: source, path, text)
    }
  }
}
