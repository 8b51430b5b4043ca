// SPDX-License-Identifier: Apache-2.0
import Failover

/// The facts of a generated deployment that updates and installations need. The directory has one
/// manifest, and each host's subdirectory a copy with only that host's secrets.
struct Manifest: Equatable {
  /// The owner of a generated password. The raw values are stored.
  enum Account: String, CaseIterable {
    case admin, holdfast, replica, sentinel
    case holdfastAtSentinels = "sentinel-holdfast"
    case sentinelAdmin = "sentinel-admin"

    static let ofApps: [Account] = [.holdfast, .holdfastAtSentinels]

    var user: String {
      switch self {
      case .holdfastAtSentinels: "holdfast"
      case .sentinelAdmin: "default"
      case .admin, .holdfast, .replica, .sentinel: rawValue
      }
    }
  }

  static let fileName = "manifest"
  /// Begins the history of a subdirectory that was recovered without its host's record.
  static let unknownOrigin = "unknown"
  private static let format = "1"
  private static let historyCountMax = 1000

  var isCluster: Bool
  /// The host at each index has that shard's first master.
  var hosts: [String]
  /// Counts the updates, so that a host can reject an outdated copy.
  var revision = 1
  /// For each subdirectory, the random IDs of its revisions, the oldest first. They tell apart two
  /// copies that were updated separately. Holdfast 1.2.0 wrote none.
  var histories: [String: [String]] = [:]
  var usesTLS = false
  /// The addresses of hosts that were replaced, and of those that replaced them.
  var replaced: [String] = []
  /// Each account's passwords by generation, the oldest first. Hosts may still need any of them.
  var passwords: [Account: [String]] = [:]
  /// In a server's copy, its address.
  var host: String?
  /// In the copy that a host keeps, the generations that it has installed.
  var stage: PasswordStage?

  var newestGeneration: Int { passwords[.holdfast, default: []].count - 1 }
  /// In a host's copy, the name of its subdirectory.
  var name: String { HostBundle(host: host).name }
  var history: [String] { histories[name] ?? [] }
  var retired: [String] { replaced.filter { !hosts.contains($0) } }
  /// One port for each shard.
  var nodePorts: [Int] { (0..<(isCluster ? 3 : 1)).map { SetupRequest.Role.redis.port + $0 } }
  /// The servers on each host, the sentinel first.
  var servers: [Server] {
    (isCluster ? [] : [.sentinel]) + nodePorts.map { .node(port: $0, isCluster: isCluster) }
  }

  func password(_ account: Account, _ generation: Int) -> String {
    guard let all = passwords[account] else { preconditionFailure("no password for \(account)") }
    return all[generation]
  }

  mutating func addGeneration() {
    for account in Account.allCases { passwords[account, default: []].append(randomToken()) }
  }

  mutating func addRevisionID() {
    let id = String(randomToken().prefix(12))
    for name in hosts + [Blueprint.appDirectory] {
      histories[name] = (histories[name] ?? []).suffix(Self.historyCountMax - 1) + [id]
    }
  }

  /// - Parameter host: Nil for the app hosts.
  func copy(for host: String?) -> Manifest {
    var copy = self
    copy.host = host
    copy.histories = histories.filter { [name = copy.name] in $0.key == name }
    copy.passwords = passwords.filter { host != nil || Account.ofApps.contains($0.key) }
    return copy
  }

  func isSameDeployment(as other: Manifest) -> Bool {
    password(.holdfast, 0) == other.password(.holdfast, 0)
  }

  /// Throws unless these files may follow those that a host has installed.
  func requireSuccessor(of installed: Manifest) throws(SetupError) {
    let (own, other) = (passwords[.holdfast] ?? [], installed.passwords[.holdfast] ?? [])
    guard isSameDeployment(as: installed), host == installed.host else {
      throw SetupError(
        "This host is already configured for another deployment or address. Check the directory, "
          + "or move \(HostBundle(host: host).passwordPath(.redis)) away to replace that setup.")
    }
    let isDescendant =
      installed.history.last.map { history.contains($0) }
      ?? (own.starts(with: other) && history.first != Self.unknownOrigin)
    let inUse = other.prefix((installed.stage?.used ?? 0) + 1)
    guard revision >= installed.revision, isDescendant, own.starts(with: inUse) else {
      guard history.first != Self.unknownOrigin || installed.history.first == Self.unknownOrigin
      else {
        throw SetupError(
          "These files were recovered without this host's record, and would replace its settings. "
            + "Repeat 'holdfast generate --recover' with that record.")
      }
      throw SetupError(
        "This host has newer files, or changes from another copy of the directory, which these "
          + "files would undo. Use the directory that was installed last, or rebuild it as "
          + "described under 'Recovering the directory' in guides/changes.md in the manual.")
    }
  }

  var text: String {
    var fields: [(String, [String])] = [
      ("format", [Self.format]), ("revision", ["\(revision)"]), ("cluster", ["\(isCluster)"]),
      ("tls", ["\(usesTLS)"]), ("hosts", hosts), ("replaced", replaced),
    ]
    if let host { fields.append(("host", [host])) }
    if let stage { fields.append(("stage", ["\(stage.oldest)", "\(stage.used)"])) }
    fields += histories.sorted { $0.key < $1.key }.map { ("history-\($0)", $1) }
    fields += Account.allCases.map { ("password-\($0.rawValue)", passwords[$0] ?? []) }
    return "# Written by 'holdfast generate'. It contains passwords.\n"
      + fields.filter { !$1.isEmpty }.map { "\($0) \($1.joined(separator: " "))\n" }.joined()
  }
}

extension Manifest {
  init(directory: String) throws(SetupError) {
    let path = "\(directory)/\(Self.fileName)"
    let file = ServerFile(text: try FileTree.read(path))
    func value(_ name: String) -> String? { file.arguments(of: name).first }
    let invalid = SetupError("\(path) is damaged, or from a later release of Holdfast.")
    guard value("format") == Self.format, let revision = value("revision").flatMap({ UInt32($0) }),
      let isCluster = value("cluster").flatMap({ Bool($0) }),
      let usesTLS = value("tls").flatMap({ Bool($0) })
    else { throw invalid }
    self.init(
      isCluster: isCluster, hosts: file.arguments(of: "hosts"), revision: Int(revision),
      usesTLS: usesTLS, replaced: file.arguments(of: "replaced"), host: value("host"))
    for key in file.keys where key.hasPrefix("history-") {
      histories[String(key.trimmingPrefix("history-"))] = file.arguments(of: key)
    }
    let isForApps = host == nil && value("password-admin") == nil
    for account in isForApps ? Account.ofApps : Account.allCases {
      passwords[account] = file.arguments(of: "password-\(account.rawValue)")
    }
    let generations = 0..<newestGeneration + 1
    let numbers = file.arguments(of: "stage").map { Int($0) ?? -1 }
    if numbers.count == 2 { stage = PasswordStage(oldest: numbers[0], used: numbers[1]) }
    guard !generations.isEmpty, passwords.values.allSatisfy({ $0.count == generations.count }),
      numbers.allSatisfy({ generations.contains($0) }), host.map({ hosts.contains($0) }) != false,
      (try? Blueprint.checked(hosts: hosts)) == hosts,
      replaced.allSatisfy({ Blueprint.canonicalIP($0) == $0 })
    else { throw invalid }
  }
}

/// 160 bits from the system's secure generator, in the form of a cluster node's ID.
func randomToken() -> String {
  (0..<40).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
}
