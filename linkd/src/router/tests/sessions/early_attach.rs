//! An Attach that is a part of an Authenticate.

use super::*;

const VERIFYING: &str = "judging provider\njudges game-1 1\nbind game-1 7 11100\nclient a\nauth a claimed";

impl Game {
    pub(super) fn begin_early(&mut self, sid: LinkSid, node: &str) -> String {
        let World { router, now, .. } = &mut self.world;
        let to = router.providers.iter().find(|it| it.node.as_str() == node).unwrap().reference();
        let Some(attach) = router.begin_early_attach(*now, sid, to) else { return "not sent".into() };
        self.calls.insert(sid, (to, attach));
        "sent".into()
    }

    pub(super) fn accept_early(&mut self, sid: LinkSid, account: &str) -> Vec<Action> {
        let (to, attach) = self.calls.remove(&sid).unwrap();
        let account = base::Account::new(account).unwrap();
        self.world.router.accept_early_attach(self.world.now, to, attach, account, attached(&[]));
        Vec::new()
    }

    pub(super) fn cancel_early(&mut self, sid: LinkSid) -> Vec<Action> {
        self.calls.remove(&sid);
        self.world.router.cancel_early_attach(sid);
        Vec::new()
    }
}

#[test]
fn early_attach_logs_in_the_verified_account() {
    let mut game = Game::after(VERIFYING);
    expect![[r#"
        > early a game-1
        sent
        > req a 7:1
        refuse a call 9 NOT_AUTHED
        report a Link 1 NOT_AUTHED
        > early-accepted a ann
        authed a session 5
        opened game-1 ann session 5
    "#]]
    .assert_eq(&game.script("early a game-1\nreq a 7:1\nearly-accepted a ann"));
    assert_eq!(game.world.router.assigned_account(game.world.sid("a")).unwrap().as_str(), "ann");
}

#[test]
fn cancelled_early_attach_leaves_no_membership() {
    let mut game = Game::after(&format!("{VERIFYING}\nearly a game-1\njoin a world\nfan"));
    expect![[r#"
        > early-cancelled a
        > publish world 10
        > fan
        > judged a ann
        attach game-1 ann login
    "#]]
    .assert_eq(&game.script("early-cancelled a\npublish world 10\nfan\njudged a ann"));
}

#[test]
fn early_session_of_a_lost_client_is_closed() {
    let mut game = Game::after(&format!("{VERIFYING}\nearly a game-1\nclose a"));
    expect![[r#"
        > early-accepted a ann
        opened game-1 ann session 5
        broken game-1 a 0
    "#]]
    .assert_eq(&game.script("early-accepted a ann"));
}

#[test]
fn early_attach_needs_a_single_home() {
    assert_eq!(Game::after(&format!("{VERIFYING}\nup game-2 7 11100")).run("early a game-1"), ["not sent"]);
}
