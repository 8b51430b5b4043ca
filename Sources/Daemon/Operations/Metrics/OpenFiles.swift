// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The files and connections that the daemon's process has open.
enum OpenFiles {
  static var count: Int {
    guard let folder = opendir("/proc/self/fd") else { return 0 }
    defer { closedir(folder) }
    var count = 0
    while readdir(folder) != nil { count += 1 }
    // Without `.`, `..` and the descriptor of the folder that is read.
    return max(0, count - 3)
  }

  /// The limit on open files.
  static var countMax: Int {
    var limit = rlimit()
    getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    return Int(clamping: limit.rlim_cur)
  }
}
