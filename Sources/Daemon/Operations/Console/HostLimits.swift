// SPDX-License-Identifier: Apache-2.0
import Glibc
import Settings

/// The limits that the kernel and the daemon's unit set.
enum HostLimits {
  /// The memory limit of the process' control group, in bytes; nil if there is none or it is
  /// unknown.
  static var memoryBytesMax: Int? { memoryBytesMax(reading: lines(of:)) }

  /// The lowest limit of the process' control group and its ancestors, with cgroup v2 or v1.
  static func memoryBytesMax(reading lines: (String) -> [String]) -> Int? {
    var limits: [Int] = []
    // A line is `0::/system.slice/holdfastd.service` (v2) or `9:memory:/docker/ID` (v1).
    for line in lines("/proc/self/cgroup") {
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3, fields[1].isEmpty || fields[1] == "memory" else { continue }
      let file = fields[1].isEmpty ? "memory.max" : "memory.limit_in_bytes"
      var directory = fields[1].isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"
      var directories = [directory]
      for name in fields[2].split(separator: "/") {
        directory += "/\(name)"
        directories.append(directory)
      }
      for directory in directories {
        if let text = lines("\(directory)/\(file)").first, let limit = Int(text) {
          limits.append(limit)
        }
      }
    }
    return limits.min()
  }

  /// The kernel's limit on a socket's backlog; nil if it is unknown.
  static var backlogMax: Int? {
    lines(of: "/proc/sys/net/core/somaxconn").first.flatMap { Int($0) } ?? measuredBacklogMax
  }

  /// The backlog that the kernel grants a short-lived loopback listener. The unit's
  /// `ProcSubset=pid` hides `/proc/sys`.
  static var measuredBacklogMax: Int? {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
    let bound = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
      }
    }
    var info = tcp_info()
    var size = socklen_t(MemoryLayout<tcp_info>.size)
    guard bound == 0, listen(descriptor, .max) == 0,
      getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0
    else { return nil }
    // For a listener, this field holds the backlog (`net/ipv4/tcp.c`, `tcp_get_info`).
    return info.tcpi_sacked > 0 ? Int(info.tcpi_sacked) : nil
  }

  private static func lines(of path: String) -> [String] {
    let bytes = (try? Files.read(path, bytesMax: 1 << 16))?.bytes ?? []
    return bytes.split(separator: 10).map { String(decoding: $0, as: UTF8.self) }
  }
}
