// SPDX-License-Identifier: Apache-2.0

extension CommandTable {
  /// Vector sets were added in Redis 8.0, as a bundled module.
  static let vectorSetRows: [CommandRow] = [
    .read("VCARD", 2, .one),
    .read("VDIM", 2, .one),
    .read("VEMB", -3, .one),
    .read("VGETATTR", 3, .one),
    .read("VINFO", 2, .one),
    .read("VISMEMBER", 3, .one),
    .read("VLINKS", -3, .one),
    .read("VRANDMEMBER", -2, .one),
    .read("VRANGE", -4, .one),
    .read("VSIM", -4, .one),
    // Redis links a new element at random, differently at each run.
    .write("VADD", -5, .once, .one),
    .write("VREM", 3, .settling, .one),
    .write("VSETATTR", 4, .settling, .one),
  ]

  /// Arrays came with Redis 8.8.
  static let arrayRows: [CommandRow] = [
    .read("ARCOUNT", 2, .one),
    .read("ARGET", 3, .one),
    .read("ARGETRANGE", 4, .one),
    .read("ARGREP", -6, .one),
    .read("ARINFO", -2, .one),
    .read("ARLASTITEMS", -3, .one),
    .read("ARLEN", 2, .one),
    .read("ARMGET", -3, .one),
    .read("ARNEXT", 2, .one),
    .read("AROP", -5, .one),
    .read("ARSCAN", -4, .one),
    .write("ARDEL", -3, .once, .one),
    .write("ARDELRANGE", -4, .once, .one),
    .write("ARINSERT", -3, .once, .one),
    .write("ARMSET", -4, .once, .one),
    .write("ARRING", -4, .once, .one),
    .write("ARSEEK", 3, .once, .one),
    .write("ARSET", -4, .once, .one),
  ]
}
