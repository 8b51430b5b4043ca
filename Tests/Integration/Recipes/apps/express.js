// SPDX-License-Identifier: Apache-2.0
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const express = require('express');

const app = express();
app.get('/ready', (request, response) => response.end());
// express-session sets a secure cookie only over HTTPS.
app.use((request, response, next) => {
  request.socket.encrypted = true;
  next();
});

globalThis.app = app;
import(`${process.env.APP_RECIPE}/recipe.mjs`).then(() => {
  app.get('/cart', async (request, response) => {
    const items = JSON.parse(request.query.steps);
    const cart = [...request.session.cart ?? [], ...items];
    await sleep(20 * items.length);
    request.session.cart = cart;
    response.json(cart);
  });
  app.listen(process.env.APP_PORT, '127.0.0.1');
});
