/** The guest login. Most lists are live views, so they also recover from a restart of the server. */

import { errors } from "./game.js";
import { connect } from "./linkstead.js";
import { showLobby } from "./lobby.js";
import { guest, webStorage } from "./login.js";
import { find, onClick, show } from "./page.js";
import { showProgress } from "./progress.js";
import { showSocial } from "./social.js";

// Each tab is a guest of its own. Omit `sessionStorage` to keep one guest per browser, also after its tab closes.
const storage = webStorage("my-game login", sessionStorage);
const url = await (await fetch("gateways.json")).json();
const client = connect({ url, errors, login: guest(storage), resume: true, retryFirstLogin: true });

let account = "";
client.on("state", ({ state }) => {
  // After the server's records were deleted, a reconnect creates another guest.
  if (state === "open" && (account ||= client.account) !== client.account) location.reload();

  show("#state", state === "open" ? "online" : state);
  find("#state").classList.toggle("online", state === "open");
  find("main").inert = state !== "open";
});
client.on("closed", ({ text }) => {
  show("#cause", `Disconnected: ${text}`);
  find("#closed").hidden = false;
});
onClick(find("#restart"), () => {
  storage.save("");
  location.reload();
});

showSocial(client);
showProgress(client);
showLobby(client);
