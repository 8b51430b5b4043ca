// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Sessions
import Systemd

extension JournalEvent {
  /// The log entry for a note of the data plane.
  package init(_ note: GatewayNote) {
    switch note {
    case .session(.bindingMismatch(let handle, let address, let isEnforced), let leftOut):
      let from =
        address.map { "from \($0), outside of its binding" }
        ?? "without an address, though it is bound"
      let more = leftOut > 0 ? "; \(leftOut) more such uses were not told" : ""
      self.init(
        .bindingMismatch,
        "session \(handle) was used \(from): "
          + (isEnforced ? "refused" : "let through, its binding only reports") + more,
        fields: [("HOLDFAST_SESSION", handle), ("HOLDFAST_ADDRESS", address ?? "")])
    case .shard(let note): self.init(note)
    case .links(let note): self.init(note)
    case .handshakesUnfinished(let count):
      self.init(
        .clientRefused,
        "clients at tcp.address do not agree on TLS: \(count) since the start",
        fields: [("HOLDFAST_LIMIT", "TLS handshakes"), ("HOLDFAST_UNFINISHED", "\(count)")])
    case .databaseRefused(let number, let reason):
      self.init(
        .databaseRefused,
        "Redis does not let us use database \(number), and commands there fail: \(reason)",
        fields: [("HOLDFAST_DATABASE", "\(number)"), ("HOLDFAST_REASON", reason)])
    case .databaseBack(let number):
      self.init(
        .databaseBack,
        "Redis lets us use database \(number) again",
        fields: [("HOLDFAST_DATABASE", "\(number)")])
    case .denialsNotSaved(let reason):
      self.init(
        .denialsNotSaved,
        "ended sessions that no replica has yet are not kept for a restart: \(reason)")
    case .denialsSaved:
      self.init(
        .denialsSaved,
        "ended sessions that no replica has yet are kept for a restart again")
    }
  }
}

extension JournalEvent {
  private init(_ note: ShardNote) {
    switch note {
    case .accessRefused(let rule, let uid, let pid, let what):
      self.init(
        .accessRefused,
        "uid \(uid) (pid \(pid)) was refused \(what) by \(rule)",
        fields: [
          ("HOLDFAST_RULE", rule), ("HOLDFAST_CLIENT_UID", "\(uid)"),
          ("HOLDFAST_CLIENT_PID", "\(pid)"),
        ])
    case .everybodyLoggedOut(let uid, let pid):
      self.init(
        .everybodyLoggedOut,
        "uid \(uid) (pid \(pid)) ends all sessions of all users (SESSION.LOGOUTALL *)",
        fields: [("HOLDFAST_CLIENT_UID", "\(uid)"), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .clientRefused(let limit, let pid):
      self.init(
        .clientRefused,
        "a client (pid \(pid)) was refused or cut off by \(limit)",
        fields: [("HOLDFAST_LIMIT", limit), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .clientSlowed(let limit, let pid):
      self.init(
        .clientRefused, "a client (pid \(pid)) is slowed down by \(limit)",
        fields: [("HOLDFAST_LIMIT", limit), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .passwordRefused(let entrance, let pid, let total):
      let place =
        switch entrance {
        case .socket: "the socket (pid \(pid))"
        case .tcp: "tcp.address"
        case .inside: "the daemon itself"
        }
      self.init(
        .passwordRefused,
        "a client at \(place) gave a wrong password; \(total) were since the start",
        fields: [("HOLDFAST_WRONG_PASSWORDS", "\(total)"), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .masterRefuses(let reason):
      self.init(
        .masterRefuses, "the master answers, and refuses: \(reason)",
        fields: [("HOLDFAST_REASON", reason)])
    case .masterAccepts:
      self.init(.masterAccepts, "the master has refused nothing for a minute")
    case .poolExhausted(let leased):
      self.init(
        .poolExhausted,
        "all \(leased) connections that may be leased are: clients that need one of their "
          + "own wait (pool.leasedPerShard)",
        fields: [("HOLDFAST_LEASED", "\(leased)")])
    case .poolRecovered:
      self.init(
        .poolRecovered, "connections can be leased again")
    case .subscribersMoved(let count):
      self.init(
        .subscribersMoved,
        "\(count) subscribers are subscribed again on another connection; they may have "
          + "missed messages",
        fields: [("HOLDFAST_SUBSCRIBERS", "\(count)")])
    }
  }
}
