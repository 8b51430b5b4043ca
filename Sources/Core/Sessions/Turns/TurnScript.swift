// SPDX-License-Identifier: Apache-2.0
/// The script for turns. A turn is only a hint, so nothing waits for its replication.
enum TurnScript {
  /// Ends a turn, takes one, or both.
  ///
  /// `KEYS`: the session's turn. `ARGV`: the token that ends, if any; the version of its change, if
  /// any; the token that wants the turn, if any; how many ms that request has waited; and
  /// whether a turn that has expired counts as one that ended without a change.
  ///
  /// Returns 1 if it has the turn; the token of the last turn that ended without a change, and how
  /// many ms ago; the version of the last change; and the ms that are left of the current turn.
  ///
  /// The key also names the longest waiter among all hosts. Otherwise, one host could keep handing
  /// the turn to its own requests.
  static let change = Script(
    "turn",
    """
    local key, ended, version, wanted, waited, counts = KEYS[1], unpack(ARGV)
    local time = redis.call('TIME')
    local now = time[1] * 1000 + math.floor(time[2] / 1000)
    local format = '^(%S*) (%d+) (%S*) (%d+) (%d+) (%S*) (%d+) (%d+)$'
    local holder, till, read, readAt, saved, first, since, polled =
      (redis.call('GET', key) or ' 0  0 0  0 0'):match(format)
    till, readAt, since = math.min(till, now + \(TurnTable.turnMilliseconds)), readAt + 0, since + 0
    if holder ~= '' and till <= now then
      if counts == '1' then read, readAt = holder, till end
      holder = ''
    end
    if version ~= '' then
      saved = version
      if read == ended then read = '' end
    elseif ended ~= '' and holder == ended then
      read, readAt = ended, now
    end
    if holder == ended then holder = '' end
    if wanted ~= '' and holder ~= wanted then
      local arrival, route = now - waited, \(TurnToken.routePrefixLength)
      local isRival = first ~= '' and first ~= wanted and now - polled <= 150
      if read:sub(1, route) == wanted:sub(1, route) and readAt > arrival then
        if first == wanted then first = '' end
      elseif holder == '' and not (isRival and since + 100 < arrival) then
        holder, till = wanted, now + \(TurnTable.turnMilliseconds)
        if first == wanted then first = '' end
      elseif not isRival or arrival < since then
        first, since, polled = wanted, arrival, now
      end
    end
    -- If Redis rejects writes, the requests of one host still take turns.
    redis.pcall('SET', key, string.format('%s %.0f %s %.0f %s %s %.0f %.0f', holder, till, read,
      readAt, saved, first, since, polled), 'PX', \(2 * TurnTable.turnMilliseconds))
    return {'OK', wanted ~= '' and holder == wanted and 1 or 0, read, now - readAt, saved + 0,
      till - now}
    """)
}

extension RedisCall {
  /// Whether it takes or ends a turn.
  package var isForTurn: Bool { script?.name == TurnScript.change.name }
}
