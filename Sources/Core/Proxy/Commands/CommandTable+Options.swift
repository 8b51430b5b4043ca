// SPDX-License-Identifier: Apache-2.0
import RESP

// Classes by the options of commands that came with Redis 7.4 and later, and Valkey 9.
extension RequestArguments {
  /// `MSETEX`: as `SET`, for each of its keys.
  var multiSetClass: ReplayClass {
    guard let pairs = integer(1), pairs > 0, pairs <= Int64(count) else { return .once }
    return timedClass(optionsAt: 2 + 2 * Int(pairs), endWord: nil)
  }

  /// `HSETEX` is like `HSET`. With a condition (FNX, FXX, NX, XX), the reply depends on the old
  /// state.
  var hashSetExpireClass: ReplayClass {
    timedClass(optionsAt: 2, endWord: "FIELDS") == .absolute ? .settling : .once
  }

  /// EX and similar options set an absolute expiry or restart the TTL. KEEPTTL could keep another
  /// client's TTL. With NX, XX and GET, the reply depends on the old value. Unknown options are
  /// unsafe.
  func timedClass(optionsAt start: Int, endWord: StaticString?) -> ReplayClass {
    var index = start
    while index < count {
      if let endWord, matches(index, endWord) { return .absolute }
      guard isTimeOption(index) else { return .once }
      index += 2
    }
    // The options are incomplete without the expected keyword.
    return endWord == nil ? .absolute : .once
  }

  private func isTimeOption(_ index: Int) -> Bool {
    matches(index, "EX") || matches(index, "PX") || matches(index, "EXAT") || matches(index, "PXAT")
  }

  /// `GETEX` and `HGETEX` are reads if they have no option. An expiry in the past deletes the
  /// value, which a second run would then miss.
  var getExpireClass: ReplayClass {
    func areOptionsOver(at index: Int) -> Bool { index == count || matches(index, "FIELDS") }
    if areOptionsOver(at: 2) { return .read }
    if matches(2, "PERSIST"), areOptionsOver(at: 3) { return .settling }
    let isLater = (matches(2, "EX") || matches(2, "PX")) && integer(3).map { $0 > 0 } ?? false
    return isLater && areOptionsOver(at: 4) ? .settling : .once
  }

  /// With LIMIT, a second run trims as much again, and `~` implies a limit (`t_stream.c`). ACKED
  /// depends on what other clients have done meanwhile.
  var trimClass: ReplayClass {
    guard matches(2, "MAXLEN") || matches(2, "MINID"), !matches(3, "~") else { return .once }
    var index = matches(3, "=") ? 5 : 4
    while matches(index, "KEEPREF") || matches(index, "DELREF") { index += 1 }
    return index >= count ? .settling : .once
  }

  /// `XDELEX`, `XACKDEL`: as `XDEL`, unless others' acknowledgements decide.
  func streamDeleteClass(optionsAt start: Int) -> ReplayClass {
    var index = start
    while matches(index, "KEEPREF") || matches(index, "DELREF") { index += 1 }
    return matches(index, "IDS") ? .settling : .once
  }
}
