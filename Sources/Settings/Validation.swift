// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Sessions
import Wording

/// Checks what no single key can show: keys that need, exclude or bound each other, and files that
/// must exist.
extension Reader {
  mutating func validate() {
    let wrong = Set(problems.compactMap(\.key))
    // An unusable file may well have named the target.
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
            about: path, "\(file) has no 64 hexadecimal digits, as openssl rand -hex 32 makes them")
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
    // A misspelt key may well have named it, too.
    let isMisspelt = wrong.contains { key in
      KeyTable.byPath[key] == nil && ["sentinel", "redis"].contains { key.hasPrefix($0) }
    }
    guard !isMisspelt else { return }
    let isSentinel = !settings.sentinel.addresses.isEmpty
    if wrong.isDisjoint(with: ["sentinel.addresses", "redis.address"]) {
      if isSentinel, settings.redis.address != nil {
        complain(
          about: "redis.address",
          "excludes sentinel.addresses (\(source(of: "sentinel.addresses"))); give one of them")
      } else if !isSentinel, settings.redis.address == nil {
        problems.append(
          .init(
            "sentinel.addresses: nothing to connect to; give the sentinels (--sentinels "
              + "HOST:PORT,HOST:PORT,HOST:PORT --master NAME), or a single Redis as redis.address",
            key: "sentinel.addresses"))
      }
    }
    if isSentinel, settings.sentinel.master.isEmpty, !wrong.contains("sentinel.master") {
      problems.append(
        .init(
          "sentinel.master: missing; give the master's name as in `sentinel monitor NAME ...` "
            + "(--master NAME)", key: "sentinel.master"))
    }
  }

  private mutating func check(login section: String, _ username: String?, _ passwordFile: String?) {
    if username != nil, passwordFile == nil {
      complain(
        about: "\(section).username",
        "needs \(section).passwordFile, or the credential \(section)-password, which only the unit's "
          + "own processes see")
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
      complain(about: "tcp.address", "needs tcp.passwordFile: every local user can connect")
    }
    check(secret: tcp.passwordFile, "tcp.passwordFile")
    for (name, file) in [("certificateFile", tcp.certificateFile), ("keyFile", tcp.keyFile)] {
      let path = "tcp.\(name)"
      if let file, !tcp.tls {
        complain(about: path, "has no effect on \(file); set tcp.tls to true, or leave it out")
      } else if let file {
        check(readable: file, path)
      } else if tcp.tls, !wrong.contains(path) {
        complain(about: "tcp.tls", "needs \(path)")
      }
    }
  }

  /// A user who sets one of these keys believes that the port is open.
  private mutating func checkUnused(_ names: [String], of section: String, without key: String) {
    for path in names.map({ "\(section).\($0)" }) where !hasDefault(path) {
      complain(about: path, "has no effect; set \(section).\(key), or leave it out")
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
      complain(about: "metrics.listen", "\(listen) is \(key), too; give another")
    }
    let isOpen = NodeAddress(written: listen).map { !$0.isLoopback } ?? false
    let isEncrypted = metrics.certificateFile != nil && metrics.keyFile != nil
    let missing = ([("passwordFile", metrics.passwordFile)] + files)
      .filter { $0.1 == nil && !wrong.contains("metrics.\($0.0)") }.map { "metrics.\($0.0)" }
    if isOpen {
      guard !missing.isEmpty else { return }
      complain(
        about: "metrics.listen",
        "\(listen) can be reached from other hosts: it needs \(missing.joined(separator: " and "))")
    } else if !isEncrypted, let (given, _) = files.first(where: { $0.1 != nil }) {
      complain(
        about: "metrics.\(given)",
        "needs metrics.\(given == "keyFile" ? "certificateFile" : "keyFile")")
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
        complain(about: path, "has no effect; set \(section).enabled to true, or leave it out")
        continue
      }
      check(readable: file, path)
    }
    guard tls.enabled, (tls.certificateFile == nil) != (tls.keyFile == nil) else { return }
    let (given, missing) =
      tls.keyFile == nil ? ("certificateFile", "keyFile") : ("keyFile", "certificateFile")
    complain(about: "\(section).\(given)", "needs \(section).\(missing)")
  }

  private mutating func checkBounds(_ wrong: Set<String>) {
    let proxy = settings.gateway.proxy
    let bounds: [(lower: String, Int, upper: String, Int)] = [
      ("pool.sparesPerShard", proxy.sparesMax, "pool.leasedPerShard", proxy.leasesMax),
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
      complain(about: path, "\(lower) (\(lowText)) is above \(upper) (\(highText))")
    }
  }

  private func hasDefault(_ path: String) -> Bool {
    KeyTable.byPath[path].map { $0.text(settings) == $0.text(Settings()) } ?? true
  }

  func source(of path: String) -> Source { sources[path] ?? .unset }

  /// Adds a problem, with the place where the key was set, if it was.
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
