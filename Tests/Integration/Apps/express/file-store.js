// SPDX-License-Identifier: Apache-2.0
// The store that the app used before Holdfast. Debian has none of express-session's published stores.
'use strict';
const fs = require('node:fs');
const { Store } = require('express-session');

module.exports = class FileStore extends Store {
  get(id, done) {
    fs.readFile(`sessions/${id}`, 'utf8', (error, text) => {
      // express-session lets a store report a missing session with the code ENOENT.
      if (error) done(error);
      else done(null, JSON.parse(text));
    });
  }

  set(id, session, done) {
    fs.writeFileSync(`sessions/${id}`, JSON.stringify(session));
    setImmediate(done);
  }

  destroy(id, done) { fs.rm(`sessions/${id}`, { force: true }, done); }
};
