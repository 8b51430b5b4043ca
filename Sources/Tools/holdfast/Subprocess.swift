// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform

/// Runs other programs and captures their standard output.
enum Subprocess {
  private static let bytesMax = 1 << 20

  /// The output of a shell command, or an empty string if it cannot be run.
  static func shell(_ line: String) -> String { (try? run(["/bin/sh", "-c", line]).output) ?? "" }

  /// Runs a program to completion and returns its exit status and at most 1 MiB of its output.
  /// Throws if a signal kills it, so that no caller mistakes a crash for an answer.
  static func run(_ arguments: [String]) throws(Failure) -> (status: Int32, output: String) {
    func failure(_ code: Int32) -> Failure {
      .unreachable("Cannot run \(arguments[0]): \(String(cString: strerror(code))).")
    }
    var ends: [Int32] = [0, 0]
    guard pipe(&ends) == 0 else { throw failure(errno) }
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    posix_spawn_file_actions_addclose(&actions, ends[0])
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO)
    let vector: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
    defer { for argument in vector { free(argument) } }
    var child: pid_t = 0
    let code = posix_spawnp(&child, arguments[0], &actions, nil, vector, environ)
    close(ends[1])
    let bytes = Descriptor.read(ends[0], bytesMax: bytesMax).bytes
    close(ends[0])
    guard code == 0 else { throw failure(code) }
    var status: Int32 = 0
    guard waitpid(child, &status, 0) == child else { throw failure(errno) }
    let signal = status & 0x7F
    // Closing the pipe ends a program that has more output.
    guard signal == 0 || bytes.count >= bytesMax else {
      let name = String(cString: strsignal(signal))
      throw Failure(
        "\(arguments[0]) was killed by signal \(signal) (\(name)).", status: 128 + signal)
    }
    return (signal == 0 ? status >> 8 & 0xFF : 128 + signal, String(decoding: bytes, as: UTF8.self))
  }
}
