/** The player's name, friends and a chat room. Each list shows only its first page. */

import { Chat, Friends, Profiles, enums } from "./game.js";
import { attempt, button, create, find, follow, notify, onSubmit, row, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { KitFriend } from "./game.js" */
/** @import { Client } from "./linkstead.js" */

const ROOM = { kind: enums.KitChatKind.ROOM, id: "hall" };

/** @param {Client} client */
export function showSocial(client) {
  follow(subscribe(client, Profiles.mine), ({ name }) => show("#name", name));
  onSubmit("#rename", (name) => client.request(Profiles.rename, { name }));

  showFriends(client);
  showChat(client);
}

/** @param {Client} client */
function showFriends(client) {
  /** @type {(selector: string, list: number, render: (friend: KitFriend) => Node) => void} */
  const showList = (selector, list, render) =>
    follow(subscribe(client, Friends.list, { list }), ({ friends }) => show(selector, ...friends.map(render)));

  showList("#friends", enums.KitFriendList.FRIENDS, ({ name, isOnline }) => row(name, isOnline ? "online" : "offline"));
  showList("#incoming", enums.KitFriendList.INCOMING, ({ name, account }) =>
    row(name, "wants to be friends", button("Accept", () => client.request(Friends.accept, { account }))),
  );

  onSubmit("#befriend", async (name) => {
    const { account } = await client.request(Profiles.find, { name });
    await client.request(Friends.request, { account });
    notify(`You have sent ${name} a request.`);
  });
}

/** @param {Client} client */
function showChat(client) {
  let hasJoined = false;
  async function join() {
    await client.request(Chat.join_room, { name: ROOM.id });
    if (hasJoined) return;

    hasJoined = true;
    follow(subscribe(client, Chat.history, { conversation: ROOM }), ({ lines }) => {
      const visible = lines.filter(({ isDeleted }) => !isDeleted);
      show("#lines", ...visible.map(({ name, text }) => create("li", create("strong", name), create("bdi", text))));
      find("#lines").scrollTop = find("#lines").scrollHeight;
    });
  }

  client.on("state", ({ state }) => state === "open" && !hasJoined && attempt(join));
  onSubmit("#chat", (text) => client.request(Chat.send, { conversation: ROOM, text }));
}
