// swift-tools-version: 6.1
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

// The cluster's API has `package` access, so the benchmarks are compiled as a member of Holdfast's
// package. SwiftPM derives that package's name from its directory, as a lowercase C identifier.
let holdfastPackageName: String = {
  let directory = Context.packageDirectory.split(separator: "/").dropLast(2).last ?? ""
  let identity = (directory.hasSuffix(".git") ? directory.dropLast(4) : directory).lowercased()
  return String(
    identity.enumerated().map { offset, character in
      character.isLetter || character.isNumber && offset > 0 ? character : "_"
    })
}()

// A package of its own, so that the main build never waits for it.
let package = Package(
  name: "benchmarks",
  dependencies: [
    .package(name: "holdfast", path: "../.."),
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
  ],
  targets: [
    .executableTarget(
      name: "benchmarks",
      dependencies: [
        .product(name: "Failover", package: "holdfast"),
        .product(name: "Proxy", package: "holdfast"),
        .product(name: "RESP", package: "holdfast"),
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      packageAccess: false,
      swiftSettings: [
        .unsafeFlags(["-package-name", holdfastPackageName]),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
      ])
  ],
  swiftLanguageModes: [.v6]
)
