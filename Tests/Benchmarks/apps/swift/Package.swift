// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

// The trait matches the conformance app's, so both packages can share one build directory.
let package = Package(
  name: "benchmark-app",
  platforms: [.macOS(.v15)],
  dependencies: [.package(name: "holdfast", path: "../../../..", traits: ["Hummingbird"])],
  targets: [
    .executableTarget(
      name: "BenchmarkApp",
      dependencies: [
        .product(name: "HoldfastClient", package: "holdfast"),
        .product(name: "HoldfastClientCodable", package: "holdfast"),
        .product(name: "RESP", package: "holdfast"),
      ],
      path: "Sources")
  ]
)
