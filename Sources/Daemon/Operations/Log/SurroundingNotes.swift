// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Resolver
import Systemd

// Faults in the daemon's environment. Each is logged and recorded in `Troubles` until it clears.
extension EventLog {
  /// Names that cannot be resolved, or can be again.
  package func tell(_ note: ResolverNote, _ troubles: Troubles) {
    switch note {
    case .failing(let error, let addresses):
      let known = addresses.compactMap(\.ipAddress).joined(separator: ", ")
      let instead =
        known.isEmpty ? "no earlier address is known" : "using the last known addresses (\(known))"
      let message = "\(error); \(instead)"
      troubles.begin(
        "name \(error.name)", message,
        advice:
          "Fix DNS or /etc/hosts on this host. Until then, Holdfast uses the last known addresses "
          + "and cannot follow a node that moves.")
      post(
        JournalEvent(
          .nameUnresolved, message,
          fields: [("HOLDFAST_NAME", error.name), ("HOLDFAST_ADDRESSES", known)]))
    case .resolved(let name):
      troubles.end("name \(name)")
      post(
        JournalEvent(
          .nameResolved, "\(name) resolves again",
          fields: [("HOLDFAST_NAME", name)]))
    }
  }

  /// Passwords and certificates that were renewed, or cannot be used.
  package func tell(_ news: FileNews, of key: String, _ troubles: Troubles) {
    switch news {
    case .readAgain:
      troubles.end(key)
      post(
        JournalEvent(
          .secretsRead,
          "\(key): reloaded; the new contents are in use",
          fields: [("HOLDFAST_KEY", key)]))
    case .refused(let reason):
      let message = "\(key): reload failed, keeping the previous contents: \(reason)"
      troubles.begin(
        key, message,
        advice: "Install readable, matching files; Holdfast picks them up within seconds. "
          + "Until then, a restart would fail.")
      post(
        JournalEvent(
          .secretsRefused, message,
          fields: [("HOLDFAST_KEY", key)]))
    }
  }
}
