// SPDX-License-Identifier: Apache-2.0
import RESP

// Logins, confirmed logouts and locks last like any other acknowledged write.
extension ScenarioRun {
  /// - Parameter commands: A login, and its logout if there was one.
  func checkSession(_ commands: [AppExchange], stored: Int?) -> [Finding] {
    let login = commands[0]
    if let stored, stored != login.command.token {
      return [Finding(.wrongResult, "the session has the data \(stored)", login)]
    }
    guard let logout = commands.dropFirst().first, logout.effect != .notExecuted else {
      let time = commands.dropFirst().first.map { "after \($0)" } ?? "at the end"
      return stored == nil && mustSurvive(login) ? [Finding(.lostSession, time, login)] : []
    }
    let reply = logout.replies.last?.elements
    if reply?.first == .integer(0), mustSurvive(login) {
      return [Finding(.lostSession, "at its logout", login)]
    }
    let isRevived = stored != nil && reply?.last?.text == "confirmed" && mustSurvive(logout)
    return isRevived ? [Finding(.revivedSession, "after", logout)] : []
  }

  /// A lock that Redis has lost would be granted to another host.
  ///
  /// - Parameters:
  ///   - commands: A lock, and its release if there was one.
  ///   - stored: The fencing number of the holder in Redis.
  func checkLock(_ commands: [AppExchange], stored: Int?) -> [Finding] {
    let lock = commands[0]
    guard mustSurvive(lock) else { return [] }
    guard let unlock = commands.dropFirst().first else {
      return stored == lock.receivedNumber ? [] : [Finding(.lostLock, "at the end", lock)]
    }
    if unlock.receivedNumber == 0 { return [Finding(.lostLock, "at its release", lock)] }
    return stored != nil && mustSurvive(unlock) ? [Finding(.lostWrite, "still held", unlock)] : []
  }

  var fencingFindings: [Finding] {
    let grants = exchanges.filter { $0.kind == .lock && $0.succeeded }
    return zip(grants, grants.dropFirst()).compactMap { earlier, later in
      if let first = earlier.receivedNumber, let second = later.receivedNumber, first < second {
        return nil
      }
      return Finding(.wrongResult, "the fencing number did not increase", later)
    }
  }
}
