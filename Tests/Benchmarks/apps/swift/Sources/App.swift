// SPDX-License-Identifier: Apache-2.0
import Foundation
import HoldfastClient

struct Item: Codable, Sendable {
  let id: Int
  let title: String
  let price: Int
  let tags: [String]
}

struct Request: Sendable {
  let page: String
  let argument: String
  let cookie: String
}

/// A page's body, followed by its `Set-Cookie` values.
typealias Response = [String]

protocol Shop: Sendable {
  func respond(to request: Request, carts: [String: [Item]]) async throws -> Response
}

/// The app that ../../README.md describes, without a web framework.
@main struct App {
  struct BadEnvironment: Error {}

  static func main() async throws {
    let environment = ProcessInfo.processInfo.environment
    guard let address = environment["APP_ADDRESS"], let path = environment["APP_CARTS"] else {
      throw BadEnvironment()
    }
    let carts = try JSONDecoder().decode(
      [String: [Item]].self, from: Data(contentsOf: URL(fileURLWithPath: path)))
    var configuration = HoldfastClient.Configuration()
    configuration.namespace = "shop"
    let isStock = environment["APP_STORE"] == "stock"
    let manager = try WebSessionManager(
      url: isStock ? "redis://\(address)" : address, configuration: configuration)
    guard let client = manager.store as? HoldfastClient else { throw BadEnvironment() }
    let shop: any Shop = isStock ? StockShop(redis: client) : HoldfastShop(manager: manager)

    while let line = readLine() {
      let lanes = try JSONDecoder().decode([[[String]]].self, from: Data(line.utf8))
      let tasks = lanes.map { lane in
        Task.detached {
          var responses: [Response] = []
          for words in lane {
            let request = Request(page: words[0], argument: words[1], cookie: words[2])
            responses.append(try await shop.respond(to: request, carts: carts))
          }
          return responses
        }
      }
      var results: [[Response]] = []
      for task in tasks { results.append(try await task.value) }
      try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(results) + [0x0A])
    }
  }
}
