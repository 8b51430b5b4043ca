// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Resolver
import Systemd

// What goes wrong around the daemon while it serves: told to the log, and kept among the troubles.
extension EventLog {
  /// Names that cannot be resolved, or can be again.
  package func tell(_ note: ResolverNote, _ troubles: Troubles) {
    switch note {
    case .failing(let error, let addresses):
      let known = addresses.compactMap(\.ipAddress).joined(separator: ", ")
      let instead =
        known.isEmpty ? "no address of it is known" : "its last addresses are used (\(known))"
      let message = "\(error); \(instead)"
      troubles.begin(
        "name \(error.name)", message,
        advice:
          "Mend DNS or /etc/hosts of this host. The last addresses of a name are used as long as "
          + "they lead somewhere; a node that moves meanwhile is not found.")
      post(
        JournalEvent(
          .nameUnresolved, message,
          fields: [("HOLDFAST_NAME", error.name), ("HOLDFAST_ADDRESSES", known)]))
    case .resolved(let name):
      troubles.end("name \(name)")
      post(
        JournalEvent(
          .nameResolved, "\(name) can be resolved again",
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
          "\(key): read again, the new contents are in use",
          fields: [("HOLDFAST_KEY", key)]))
    case .refused(let reason):
      let message = "\(key): what was read before stays in use: \(reason)"
      troubles.begin(
        key, message,
        advice: "Put files in place that can be read and belong together; they are used within "
          + "seconds. A restart needs those that the settings name then.")
      post(
        JournalEvent(
          .secretsRefused, message,
          fields: [("HOLDFAST_KEY", key)]))
    }
  }
}
