// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

// The dependencies and their traits match Sources/Examples, so both packages can share one build.
let package = Package(
  name: "conformance-app",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(name: "holdfast", path: "../../../../../..", traits: ["Hummingbird"]),
    .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
  ],
  targets: [
    .executableTarget(
      name: "ConformanceApp",
      dependencies: [
        .product(name: "HoldfastClient", package: "holdfast"),
        .product(name: "HoldfastClientCodable", package: "holdfast"),
        .product(name: "HoldfastHummingbird", package: "holdfast"),
        .product(name: "Hummingbird", package: "hummingbird"),
      ],
      path: "Sources")
  ]
)
