// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Systemd
import Wording

extension JournalEvent {
  /// The log entry for a note of the data plane.
  package init(_ note: GatewayNote) {
    switch note {
    case .session(let note, let leftOut): self.init(note, leftOut: leftOut)
    case .worker(let note): self.init(note)
    case .links(let note): self.init(note)
    case .handshakesUnfinished(let count):
      self.init(
        .clientRefused,
        "a TLS handshake on tcp.address failed (\(counted(count, "failure")) since startup)",
        fields: [("HOLDFAST_LIMIT", "TLS handshakes"), ("HOLDFAST_UNFINISHED", "\(count)")])
    case .databaseRefused(let number, let reason):
      self.init(
        .databaseRefused,
        "Redis rejects database \(number), so commands that use it fail: \(reason)",
        fields: [("HOLDFAST_DATABASE", "\(number)"), ("HOLDFAST_REASON", reason)])
    case .databaseBack(let number):
      self.init(
        .databaseBack,
        "Redis accepts database \(number) again",
        fields: [("HOLDFAST_DATABASE", "\(number)")])
    case .revocationsNotSaved(let reason):
      self.init(
        .denialsNotSaved,
        "cannot save unreplicated session revocations to the state directory: \(reason)")
    case .revocationsSaved:
      self.init(
        .denialsSaved,
        "unreplicated session revocations are being saved to the state directory again")
    }
  }
}

extension JournalEvent {
  private init(_ note: WorkerNote) {
    switch note {
    case .accessRefused(let rule, let uid, let pid, let what):
      self.init(
        .accessRefused,
        "rejected a request from uid \(uid) (pid \(pid)): \(rule) does not allow \(what)",
        fields: [
          ("HOLDFAST_RULE", rule), ("HOLDFAST_CLIENT_UID", "\(uid)"),
          ("HOLDFAST_CLIENT_PID", "\(pid)"),
        ])
    case .everybodyLoggedOut(let uid, let pid):
      self.init(
        .everybodyLoggedOut,
        "uid \(uid) (pid \(pid)) revoked all sessions of all users (SESSION.LOGOUTALL *)",
        fields: [("HOLDFAST_CLIENT_UID", "\(uid)"), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .clientRefused(let limit, let pid):
      self.init(
        .clientRefused,
        "a client (pid \(pid)) was rejected or disconnected because of \(limit)",
        fields: [("HOLDFAST_LIMIT", limit), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .clientSlowed(let limit, let pid):
      self.init(
        .clientRefused, "a client (pid \(pid)) is being throttled by \(limit)",
        fields: [("HOLDFAST_LIMIT", limit), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .passwordRefused(let listenerKind, let pid, let total):
      let place =
        switch listenerKind {
        case .socket: "the socket (pid \(pid))"
        case .tcp: "tcp.address"
        case .inside: "the internal connection"
        }
      self.init(
        .passwordRefused,
        "a client on \(place) sent a wrong password (\(counted(total, "failed attempt")) since startup)",
        fields: [("HOLDFAST_WRONG_PASSWORDS", "\(total)"), ("HOLDFAST_CLIENT_PID", "\(pid)")])
    case .masterRefuses(let reason):
      self.init(
        .masterRefuses, "the master is rejecting commands: \(reason)",
        fields: [("HOLDFAST_REASON", reason)])
    case .masterAccepts:
      self.init(.masterAccepts, "the master has not rejected a command for one minute")
    case .poolExhausted(let leased):
      self.init(
        .poolExhausted,
        "the pool of dedicated connections is exhausted (\(leased) in use), so clients must "
          + "wait; `holdfast status` names the limit to raise",
        fields: [("HOLDFAST_LEASED", "\(leased)")])
    case .poolRecovered:
      self.init(
        .poolRecovered, "clients are no longer waiting for dedicated connections")
    case .subscribersMoved(let count):
      self.init(
        .subscribersMoved,
        "resubscribed \(counted(count, "client")) after a lost connection to Redis; "
          + "messages published in between were missed",
        fields: [("HOLDFAST_SUBSCRIBERS", "\(count)")])
    }
  }
}
