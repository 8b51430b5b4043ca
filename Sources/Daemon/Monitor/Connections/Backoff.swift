// SPDX-License-Identifier: Apache-2.0

/// Exponential backoff with jitter, so that hosts do not retry in lockstep.
enum Backoff {
  /// 100 ms doubled for each failure up to `max`, then reduced by a random 0 to 50%.
  static func milliseconds(failures: Int, max: Int64) -> Int64 {
    let full = min(max, 100 << Int64(min(failures, 16)))
    return Int64.random(in: (full / 2)...full)
  }

  /// Plus or minus 20 %.
  static func jittered(_ milliseconds: Int64) -> Int64 {
    let spread = milliseconds / 5
    return milliseconds + Int64.random(in: -spread...spread)
  }
}
