// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient
import RESP

/// Keeps each session as JSON in one Redis key.
struct StockShop: Shop {
  private struct Contents: Codable {
    var cart: [Item] = []
    var views = 0
    var user: String?
  }

  let redis: HoldfastClient

  func respond(to request: Request, carts: [String: [Item]]) async throws -> Response {
    // The whole cookie serves as the key.
    var (key, contents) = (request.cookie, Contents())
    if !key.isEmpty, case .bulk(let json) = try await redis.command(words("GET", key)) {
      contents = try JSONDecoder().decode(Contents.self, from: Data(json))
    }
    if request.page == "guest" { contents.cart = carts[request.argument] ?? [] }
    if request.page == "guest" || request.page == "save" { contents.views += 1 }
    if request.page == "login" {
      contents.user = request.argument
      try await redis.command(words("DEL", key))
    }
    if request.page == "guest" || request.page == "login" { key = "session=\(UUID())" }
    if request.page != "read" {
      let json = try JSONEncoder().encode(contents)
      try await redis.command(words("SETEX", key, "7200") + [Array(json)])
    }
    let body = "\(contents.views) \(contents.cart.count) \(contents.user ?? "")"
    return key == request.cookie ? [body] : [body, key]
  }

  private func words(_ texts: String...) -> [[UInt8]] { texts.map { Array($0.utf8) } }
}
