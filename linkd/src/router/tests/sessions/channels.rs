//! Channel membership and publishes.

use super::*;

#[test]
fn publishes_keep_their_order_with_membership_changes() {
    expect![[r#"
        > publish world 1
        > join b world
        > join b world
        > publish world 2
        > leave a world
        > publish world 3
        > publish other 4
        > fan
        deliver 1 to a
        deliver 2 to a b
        deliver 3 to b
        > close b
        broken game-1 b 0
        > publish world 5
        > fan
        > membership-lost
        > wait 250
        attach game-1 a session 5
    "#]]
    .assert_eq(&Game::after(&format!("{LOGGED_IN}\nlogin b\nattached b")).script(
        "publish world 1
         join b world
         join b world
         publish world 2
         leave a world
         publish world 3
         publish other 4
         fan
         close b
         publish world 5
         fan
         membership-lost
         wait 250",
    ));
}

#[test]
fn large_channel_is_served_in_batches() {
    let mut game = Game::after(ONE_HOME);
    game.log_in(SLOTS_PER_TURN + 1, "in=world");
    game.script("publish world 1\npublish world 2");
    let members = |shown: &String| shown.split(' ').count() - 3;
    assert_eq!(game.run("fan").iter().map(members).collect::<Vec<_>>(), [SLOTS_PER_TURN; 2]);
    assert_eq!(game.run("fan"), ["deliver 1 to c500", "deliver 2 to c500"]);
    assert!(!game.world.router.fans_out());
}

#[test]
fn publishes_and_channels_are_bounded() {
    let mut game = Game::after(LOGGED_IN);
    let refused = (0..300).flat_map(|_| game.run("publish none 65408")).collect::<Vec<_>>();
    assert_eq!(refused, ["dropped broadcast_refused"; 300 - 256]);
    for n in 1..=CHANNELS_MAX {
        assert!(game.run(&format!("join a {n}")).is_empty());
    }
    game.script(&format!("fan\npublish {} 1\npublish {CHANNELS_MAX} 2", CHANNELS_MAX - 1));
    assert_eq!(game.run("fan"), ["deliver 1 to a"]);
}

#[test]
fn publish_is_shed_beyond_the_egress_limit() {
    let mut game = Game::default();
    game.world.router = Router::new(Rules { out_bytes_per_second: 100, ..rules() });
    game.script(&format!("{LOGGED_IN}\npublish world 1000\nfan\nwait 100\npublish world 1"));
    assert_eq!(game.run("fan"), ["dropped out_shed"]);
}

#[test]
fn publish_during_a_login_follows_its_reply() {
    let mut game =
        Game::after(&format!("{LOGGED_IN}\nlogin b\npublish world 1\njoin b world\npublish world 2"));
    assert_eq!(game.run("fan"), ["deliver 1 to a", "deliver 2 to a"]);
    let shown = game.run("attached b");
    assert!(shown[0].starts_with("authed b") && shown[1] == "deliver 2 to b", "{shown:?}");
}
