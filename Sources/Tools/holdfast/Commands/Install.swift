// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Setup
import Wording

struct Install: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Apply a host's generated files to this host.",
    discussion: """
      The script 'install' in each subdirectory of 'holdfast generate' runs this command. It sets \
      up a blank host, or applies what has changed since the last run. Nodes keep their data. Run \
      it on one host at a time. See guides/changes.md in the manual.
      """)

  @Argument(help: "This host's subdirectory.", completion: .directory) var directory: String
  @Flag(help: "Go on although other servers are unhealthy, or app hosts have old passwords.")
  var force = false

  func run() async throws {
    do {
      var installer = try Installer(
        directory: directory, isForced: force, programs: Programs { try Subprocess.run($0) },
        log: { put(clean($0) + "\n") })
      try await installer.run()
    } catch {
      throw Failure("\(error)")
    }
  }
}
