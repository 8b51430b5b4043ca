// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import HoldfastJSON
import RESP
import Wording

extension Sessions {
  struct Logout: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Revoke all sessions of one user, or of all users.",
      discussion: """
        Exits with 0 if at least one session was revoked, even if no replica has confirmed it yet. \
        Exits with 1 if there was no session to revoke, if the command failed, or if the user's \
        sessions show that remember-me cookies can undo it. --everybody only warns about those.
        """)

    private static let cookieWarning =
      "Remember-me cookies can log devices in again, until their app replaces its tokens."

    @Argument(help: "The user name.") var user: String?
    @Flag(help: "Log out all users, for example after cookies have leaked.") var everybody = false
    @OptionGroup var app: NamespaceOption
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func validate() throws {
      if everybody == (user != nil) {
        throw ValidationError("Specify either a user or --everybody.")
      }
      if everybody, app.namespace != nil {
        throw ValidationError(
          "--everybody covers all apps, so it cannot be combined with --namespace.")
      }
      // The daemon reads this name as all users, and a script may pass on untrusted input.
      if user == "*" {
        throw ValidationError("'*' is not a user name. To log out all users, use --everybody.")
      }
    }

    func run() throws {
      if let user { return try logOut(user) }
      let reply = try format.withProgress("Logging out all users") { progress in
        try common.connect(timeoutSeconds: 600, progress: progress).ask(["SESSION.LOGOUTALL", "*"])
      }
      warn(Self.cookieWarning)
      try printRevoked(reply, format)
    }

    private func logOut(_ user: String) throws {
      // A failure to list the sessions must not prevent their revocation.
      let sessions = try? List.rows(of: user, app, common)
      let reply = try common.ask(
        app.wrap(["SESSION.LOGOUTALL", user]), timeoutSeconds: Common.redisSeconds)
      app.warnAboutOthers(common, foundNothing: Fields(reply).number("count") == 0)
      if sessions == nil { warn(Self.cookieWarning) }
      let isRemembered = sessions?.contains(where: Self.hasRememberMe) == true
      try printRevoked(reply, format, isRemembered: isRemembered)
    }

    /// Only the app can invalidate such cookies, so its driver marks the sessions.
    private static func hasRememberMe(_ session: RESPValue) -> Bool {
      let meta = Array((Fields(session)["meta"].text ?? "").utf8)
      let members = (try? JSONScanner.members(meta, JSONScanner.Options())) ?? []
      return members.contains {
        $0.name.elementsEqual("remember_me".utf8) && $0.value.elementsEqual("true".utf8)
      }
    }
  }
}
