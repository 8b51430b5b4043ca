// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

// The manifest is not in `hummingbird`, because SwiftPM identifies a package by its directory's
// name, which would collide with the Hummingbird dependency.
let package = Package(
  name: "examples",
  platforms: [.macOS(.v15)],
  dependencies: [
    // Your own app uses the repository's URL instead; see frameworks/swift.md in the manual.
    .package(name: "holdfast", path: "../..", traits: ["Hummingbird"]),
    .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
  ],
  targets: [
    .executableTarget(
      name: "HummingbirdExample",
      dependencies: [
        .product(name: "HoldfastClient", package: "holdfast"),
        .product(name: "HoldfastClientCodable", package: "holdfast"),
        .product(name: "HoldfastHummingbird", package: "holdfast"),
        .product(name: "HoldfastObservability", package: "holdfast"),
        .product(name: "Hummingbird", package: "hummingbird"),
        .product(name: "Logging", package: "swift-log"),
      ],
      path: "hummingbird", exclude: ["try"])
  ]
)
