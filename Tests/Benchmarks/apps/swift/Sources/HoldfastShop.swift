// SPDX-License-Identifier: Apache-2.0
import HoldfastClient
import HoldfastClientCodable

struct HoldfastShop: Shop {
  let manager: WebSessionManager

  func respond(to request: Request, carts: [String: [Item]]) async throws -> Response {
    let session = WebSession(
      manager, cookieHeaders: [request.cookie], address: "192.0.2.1", userAgent: "Benchmark",
      route: .init(method: "GET", path: "/" + request.page), log: { _ in })
    let body = try await session.run {
      var cart = try await session.value([Item].self, forKey: "cart") ?? []
      var views = try await session.value(Int.self, forKey: "views") ?? 0
      if request.page == "guest" {
        cart = carts[request.argument] ?? []
        try await session.setValue(cart, forKey: "cart")
      }
      if request.page == "guest" || request.page == "save" {
        views += 1
        try await session.setValue(views, forKey: "views")
      }
      if request.page == "login" { try await session.login(request.argument) }
      let user = try await session.user()
      return "\(views) \(cart.count) \(user ?? "")"
    }
    let cookies = await session.setCookieHeaders
    return [body] + cookies
  }
}
