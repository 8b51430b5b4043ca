// SPDX-License-Identifier: Apache-2.0
import Foundation
import RedisLab
import TestSupport
import Testing

/// A mount namespace for single programs, in which /etc/hosts and the resolver are a test's own.
/// Needs root.
struct Namespace: Sendable {
  /// Whether this machine allows it; where not, tests that need it are skipped.
  static let isAllowed: Bool = {
    let child = try? ChildProcess.start("/usr/bin/unshare", arguments: ["unshare", "-m", "true"])
    guard let child else { return false }
    while child.exitStatus == nil { usleep(1000) }
    return child.exitStatus == .exited(0)
  }()

  /// Whether this process has no route to another host. `Tests/run` arranges that if it can.
  static let hasOnlyLoopback: Bool = {
    func lines(_ name: String) -> [Substring]? {
      let data = try? FileHandle(forReadingAtPath: "/proc/self/net/\(name)")?.readToEnd()
      return data.map { String(decoding: $0, as: UTF8.self).split(separator: "\n") }
    }
    // The IPv4 table has a header line, and omits loopback routes.
    return (lines("route") ?? []).count <= 1
      && (lines("ipv6_route") ?? []).allSatisfy { $0.hasSuffix(" lo") }
      && access("/proc/self/net/route", R_OK) == 0
  }()

  static let comment: Comment = "needs root and unshare(1), for an /etc/hosts of its own"

  private let folder: String
  private let label: String
  private var hosts: String { "\(folder)/\(label).hosts" }

  /// In this folder; `resolver` is the only name server: nothing listens on 127.0.0.1, as a rule.
  /// Without one, other names do not exist.
  init(_ label: String, in folder: TestDirectory, resolver: String? = "127.0.0.1") throws {
    self.folder = folder.path
    self.label = label
    try folder.write("\(label).resolv", "nameserver \(resolver ?? "127.0.0.1")\n")
    try folder.write("\(label).nsswitch", "hosts: files\(resolver == nil ? "" : " dns")\n")
    try set([:])
  }

  /// Changes the names in place, also for programs that run.
  func set(_ names: [String: String]) throws {
    let lines = ["127.0.0.1 localhost"] + names.map { "\($0.value) \($0.key)" }
    let text = Array((lines.joined(separator: "\n") + "\n").utf8)
    // What is mounted is the file, not its name.
    let file = open(hosts, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
    try #require(file >= 0)
    defer { close(file) }
    try #require(Glibc.write(file, text, text.count) == text.count)
  }

  /// A program that runs `program` in the namespace, by this name and with the arguments that it
  /// gets.
  func wrap(_ program: String, as name: String? = nil) throws -> String {
    let path = "\(folder)/\(label).sh"
    let script = """
      #!/bin/bash
      exec unshare -m -- /bin/bash -c 'mount --bind \(hosts) /etc/hosts \
      && mount --bind \(folder)/\(label).nsswitch /etc/nsswitch.conf \
      && mount --bind \(folder)/\(label).resolv /etc/resolv.conf && exec -a "$0" "$@"' \
      \(name ?? program) \(program) "$@"

      """
    let file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o755)
    try #require(file >= 0)
    defer { close(file) }
    let bytes = Array(script.utf8)
    try #require(Glibc.write(file, bytes, bytes.count) == bytes.count)
    return path
  }
}

/// A name server that takes every question and answers none.
final class SilentResolver: Sendable {
  static let address = "127.66.0.53"
  private let descriptor: Int32

  init() throws {
    descriptor = socket(
      AF_INET, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    var place = sockaddr_in()
    place.sin_family = sa_family_t(AF_INET)
    place.sin_port = in_port_t(53).bigEndian
    inet_pton(AF_INET, Self.address, &place.sin_addr)
    let bound = withUnsafePointer(to: &place) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
      }
    }
    try #require(bound == 0, "bind \(Self.address):53: \(errno)")
  }

  deinit { close(descriptor) }
}
