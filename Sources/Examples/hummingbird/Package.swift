// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

let package = Package(
  name: "app",
  platforms: [.macOS(.v15)],
  dependencies: [
    // An app of your own names the repository instead: url, from, and the same traits.
    .package(name: "holdfast", path: "../../..", traits: ["Hummingbird"]),
    .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
  ],
  targets: [
    .executableTarget(
      name: "App",
      dependencies: [
        .product(name: "HoldfastClient", package: "holdfast"),
        .product(name: "HoldfastClientCodable", package: "holdfast"),
        .product(name: "HoldfastHummingbird", package: "holdfast"),
        .product(name: "HoldfastObservability", package: "holdfast"),
        .product(name: "Hummingbird", package: "hummingbird"),
        .product(name: "Logging", package: "swift-log"),
      ])
  ]
)
