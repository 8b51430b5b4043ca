// SPDX-License-Identifier: Apache-2.0
import RESP

/// Authenticates open connections again after the password has changed, because managed services
/// close a connection when its token expires. A rejected `AUTH` leaves the earlier login in place.
struct Reauthenticator: UpstreamComponent {
  let upstream: Upstream

  /// A request of this size arrives in one packet, so no other client's `PUBLISH` runs within it.
  private static let uninterruptedBytesMax = 1024
  private static let omittedError = "WRONGPASS invalid username-password pair or user is disabled."

  func reauthenticateLinks() {
    guard upstream.rotation.isPending, now >= upstream.rotation.nextAttemptMilliseconds,
      let latest = upstream.rotation.latest
    else { return }
    let outdated = Array(upstream.pool.all).filter {
      ($0.isReady || $0.state == .handshake) && $0.credentials != latest
    }
    upstream.rotation.isPending = !outdated.isEmpty
    for link in outdated where link.isReady && link.reauthentication == nil {
      if case .dedicated(let id) = link.purpose {
        // Clients are disturbed only for a password that is known to work.
        guard upstream.rotation.isLatestAccepted, let client = clients[id] else { continue }
        reauthenticate(link, of: client, latest)
      } else {
        sendAuth(latest, on: link, for: .nobody)
      }
    }
  }

  private func reauthenticate(_ link: Link, of client: Client, _ credentials: Credentials) {
    if let blocking = client.pinned.blocking {
      // A blocking read is retried if its connection closes; a blocking write would be uncertain.
      if blocking.isWrite, !client.pinned.hasState { interruptBlocking(link) }
      return
    }
    // Inside a transaction AUTH would be queued and change the reply to EXEC.
    guard link.queue.isEmpty, client.pinned.transaction == .none, client.pinned.stream != .monitor
    else { return }
    guard client.pinned.stream == .messages, client.version == .two else {
      return sendAuth(credentials, on: link, for: client.id)
    }
    // RESP2 allows no AUTH while subscribed, so the subscriptions are suspended around it.
    let subscriptions = client.pinned.subscriptions
    guard subscriptions.isComplete else { return }
    let bytes =
      subscriptions.unsubscribeCommands + Self.auth(credentials) + subscriptions.commands
      + Marker.ping
    link.reauthentication = Reauthentication(
      credentials: credentials, replyNumber: link.queue.countAtEnd, isResubscribing: true,
      mayMissMessages: bytes.count > Self.uninterruptedBytesMax)
    bytes.withUnsafeBytes { upstream.enqueue($0, client.id, 0, .own, on: link) }
  }

  /// Makes a blocking command continue on another connection (see ``DedicatedLinks``). If Redis
  /// rejects `CLIENT UNBLOCK`, the command simply stays where it is.
  private func interruptBlocking(_ link: Link) {
    guard now >= link.nextUnblockMilliseconds, let id = link.facts.clientID,
      let shared = upstream.pool.all.first(where: { $0.isShared && $0.isReady })
    else { return }
    link.nextUnblockMilliseconds = now + PasswordRotation.unblockRetryMilliseconds
    let command = [UInt8].command(["CLIENT", "UNBLOCK", "\(id)", "ERROR"])
    command.withUnsafeBytes { upstream.enqueue($0, .nobody, 0, .own, on: shared) }
  }

  private func sendAuth(_ credentials: Credentials, on link: Link, for client: ClientID) {
    link.reauthentication = Reauthentication(
      credentials: credentials, replyNumber: link.queue.countAtEnd)
    // Redis 7.2 and later send no error for a rejected `AUTH` while earlier replies are unsent
    // (`acl.c`, `addAuthErrReply`), so each later command would get the reply to the command after
    // it. `HELLO` reveals that gap, because every user may run it at any time, and it returns a
    // map.
    for command in [Self.auth(credentials), .command(["HELLO"])] {
      command.withUnsafeBytes { upstream.enqueue($0, client, 0, .own, on: link) }
    }
  }

  private static func auth(_ credentials: Credentials) -> [UInt8] {
    [UInt8].command(["AUTH", credentials.username ?? "default", credentials.password])
  }

  /// Whether the link's next reply answers an `AUTH`. Such a reply must never be passed on.
  func isAuthReplyDue(_ link: Link) -> Bool {
    link.reauthentication?.replyNumber == link.queue.answeredCount
  }

  func receiveAuthReply(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard let credentials = link.reauthentication?.credentials else { return }
    link.reauthentication = nil
    guard reply.first == UInt8(ascii: "+") else {
      let isOmitted = reply.first == UInt8(ascii: "*") || reply.first == UInt8(ascii: "%")
      if isOmitted { _ = link.queue.takeReply() }
      let text =
        isOmitted
        ? Self.omittedError : String(decoding: reply.dropFirst().prefix(256), as: UTF8.self)
      return upstream.rotation.recordRejection(
        credentials, Redaction.loginError(text, command: "AUTH"), at: now)
    }
    link.credentials = credentials
    upstream.rotation.recordSuccess(credentials)
  }

  /// Handles a frame while a RESP2 subscriber is authenticated again. The client sees only its
  /// messages.
  ///
  /// - Parameter isLast: Whether the frame answers the marker that ends the sequence.
  func receiveResubscribing(
    _ client: Client, _ link: Link, _ frame: Frame, _ reply: UnsafeRawBufferPointer, isLast: Bool
  ) {
    if frame.isError {
      // The subscriptions are restored on another connection, as after any lost one.
      upstream.closeLink(link, event: nil)
    } else if isLast, let attempt = link.reauthentication {
      _ = link.queue.takeReply()
      (link.credentials, link.reauthentication) = (attempt.credentials, nil)
      if attempt.mayMissMessages { context.subscriberGaps.report(to: client, at: upstream) }
    } else if reply.first != UInt8(ascii: "+"), !client.hasListener(for: reply),
      Subscriptions.Confirmation(reply, limits: configuration.replyLimits) == nil
    {
      context.passPush(client, reply)
    }
  }
}
