// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient
import HoldfastClientCodable
import Hummingbird

/// Runs the steps of one request.
struct Steps {
  private struct Failure: Error {}

  let sessions: WebSessionManager

  func respond(to json: String) async throws -> Response {
    guard let steps = try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [[Any]] else {
      throw HTTPError(.badRequest)
    }
    let lists = steps.map { $0.map { "\($0)" } }
    var results: [Any] = []
    for step in lists { results.append(try await run(step) ?? NSNull()) }
    let body = ByteBuffer(bytes: try JSONSerialization.data(withJSONObject: results))
    guard let last = lists.last, last[0] == "stream" else {
      return Response(status: .ok, body: ResponseBody(byteBuffer: body))
    }
    return Response(
      status: .ok,
      body: ResponseBody { writer in
        try await Self.pass(gate: last[1])
        try await writer.write(body)
        try await writer.finish(nil)
      })
  }

  private func run(_ step: [String]) async throws -> Any? {
    let session = try WebSession.current
    switch step[0] {
    case "get", "render": return try await session.value(String.self, forKey: step[1])
    case "set": try await session.setValue(step[2], forKey: step[1])
    case "append":
      let text = try await session.value(String.self, forKey: step[1]) ?? ""
      try await session.setValue(text + step[2], forKey: step[1])
    case "count":
      let count = try await (session.value(Int.self, forKey: step[1]) ?? 0) + 1
      try await session.setValue(count, forKey: step[1])
      return count
    case "release": try await session.release()
    case "delete": try await session.removeValue(forKey: step[1])
    case "user": return try await session.user()
    case "login": try await session.login(step[1])
    case "logout": try await session.logout()
    case "rotate": try await session.rotateID()
    case "clear": try await session.clear()
    case "expire": try await session.setLifetime(.seconds(Int(step[1]) ?? 0))
    case "devices": return try await session.devices().map(Self.object)
    case "revoke": try await session.revoke(step[1])
    case "logoutOthers": try await session.logoutOthers()
    case "logoutEverywhere": try await sessions.logoutEverywhere(step[1])
    case "loginFailed": return try await session.countFailedLogin(of: step[1])
    case "gate": try await Self.pass(gate: step[1])
    case "stream": break
    case "fail": throw Failure()
    default: throw HTTPError(.badRequest)
    }
    return nil
  }

  private static func object(_ device: SessionDevice) -> [String: Any] {
    [
      "handle": device.handle, "ip": device.address ?? "", "userAgent": device.userAgent ?? "",
      "seen": device.seenMilliseconds, "current": device.isCurrent,
    ]
  }

  private static func pass(gate: String) async throws {
    let path = "\(App.variable("GATES") ?? ".")/\(gate)"
    try Data().write(to: URL(fileURLWithPath: path + ".reached"))
    let deadline = ContinuousClock.now + .seconds(60)
    while !FileManager.default.fileExists(atPath: path + ".open") {
      guard ContinuousClock.now < deadline else { throw Failure() }
      try await Task.sleep(for: .milliseconds(10))
    }
  }
}
