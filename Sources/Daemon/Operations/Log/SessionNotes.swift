// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions
import Systemd
import Wording

extension JournalEvent {
  /// - Parameter leftOut: How many session events were suppressed before this one.
  init(_ note: SessionNote, leftOut: Int) {
    switch note {
    case .bindingMismatch(let handle, let address, let isEnforced):
      let from =
        address.map { "from \($0), outside its bound address range" }
        ?? "without a client address, although it is bound to one"
      self.init(
        .bindingMismatch,
        "session \(handle) was used \(from); "
          + (isEnforced
            ? "request rejected" : "request allowed because the binding is report-only"),
        fields: [("HOLDFAST_SESSION", handle), ("HOLDFAST_ADDRESS", address ?? "")])
    case .incident(let incident, let pid): self.init(incident, pid: pid)
    }
    if leftOut > 0 { message += " (\(counted(leftOut, "similar event")) suppressed)" }
  }

  private init(_ incident: SessionIncident, pid: Int32) {
    // Visitors often choose their IDs, so the ID is quoted and escaped.
    let user = incident.user.isEmpty ? "" : " of user \(RESPValue.bulk(incident.user).json())"
    let subject = "\(user) in namespace \(incident.namespace.text)"
    let fields = [
      ("HOLDFAST_NAMESPACE", incident.namespace.text),
      ("HOLDFAST_USER", String(decoding: incident.user, as: UTF8.self)),
      ("HOLDFAST_REASON", incident.kind.rawValue), ("HOLDFAST_CLIENT_PID", "\(pid)"),
    ]
    let sessions = counted(Int(clamping: incident.count), "session") + subject
    let revocation: String
    switch incident.kind {
    case .lock, .conflict, .newID:
      let route = incident.route.map { " to \($0)" } ?? ""
      self.init(
        .sessionBusy, "refused a request\(route)\(subject): \(incident.cause)",
        fields: fields + [("HOLDFAST_ROUTE", incident.route ?? "")])
      return
    case .logout where incident.sparesOne:
      revocation = "pid \(pid) logged the user's other devices out"
    case .logout: revocation = "pid \(pid) logged the user out everywhere"
    case .killed, .destroyed: revocation = "pid \(pid) logged the device out"
    case .evicted: revocation = "a login exceeded the session limit"
    }
    self.init(.sessionsRevoked, "revoked \(sessions): \(revocation)", fields: fields)
  }
}
