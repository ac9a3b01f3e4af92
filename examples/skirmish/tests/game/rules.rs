//! The rules, tick by tick. `MatchTester` also checks at every tick that they are deterministic.

use linkstead::arena::{Match, MatchRequest, MatchTester, Viewer};
use linkstead::client::arena::delta;
use linkstead::client::bots::Random;
use linkstead::crates::base::hash;
use linkstead_skirmish::Skirmish;
use linkstead_skirmish::codes::Refusal;
use linkstead_skirmish::entities::{AMMUNITION, AWAY, CRATE, LEFT, MOTION, NAME};
use linkstead_skirmish::map::{Point, RADIUS};
use linkstead_skirmish::messages::entity::Kind;
use linkstead_skirmish::messages::input::Action;
use linkstead_skirmish::messages::{Direction, Input, MatchSetup, Motion, Reply};
use prost::Message;

type Game = MatchTester<Skirmish>;

const SETUP: MatchSetup = MatchSetup { seconds: 60, kills_max: 0, ammunition: 20, computers: 0 };

/// Ann starts at (80, 60) and Bob at (480, 60), with no wall between them.
fn duel(setup: MatchSetup) -> Game {
    Game::new(&MatchRequest::new("duel", &setup).player("ann").player("bob")).unwrap()
}

fn act(game: &mut Game, seat: u32, input: Input) -> Result<Reply, i32> {
    game.input(seat, &input);
    game.tick().unwrap().remove(0)
}

fn wait(game: &mut Game, ticks: u32) {
    (0..ticks).for_each(|_| drop(game.tick().unwrap()));
}

/// Ann reloads and shoots at Bob's starting point.
fn fire(game: &mut Game) -> Reply {
    wait(game, 3);
    act(game, 0, Input::shoot(1, 0)).unwrap()
}

fn seen(game: &Game, viewer: Viewer, id: u32) -> Option<Kind> {
    game.view(viewer).remove(&id)?.kind
}

fn motion(game: &Game, seat: u32) -> Option<Motion> {
    match seen(game, Viewer::Spectator, MOTION + seat)? {
        Kind::Motion(motion) => Some(motion),
        other => panic!("{other:?} is no motion"),
    }
}

fn coins(game: &Game, account: &str) -> u32 {
    game.events().iter().filter(|it| it.account == account).map(|it| it.coins).sum()
}

#[test]
fn last_bullet_fires_once() {
    let mut game = duel(MatchSetup { ammunition: 1, ..SETUP });
    game.input(0, &Input::shoot(1, 0));
    game.input(0, &Input::shoot(1, 0));
    let hit = Reply { ammunition: 0, hit: true, ..Reply::default() };
    assert_eq!(game.tick().unwrap(), [Ok(hit), Err(Refusal::NoAmmunition as i32)]);
    assert_eq!(coins(&game, "ann"), 1);
}

#[test]
fn rejected_inputs_cost_no_bullet() {
    let mut game = duel(SETUP);
    let unknown = Input { action: Some(Action::Walk(10)) };
    for bad in
        [Input::default(), unknown, Input::shoot(0, 0), Input::shoot(i32::MIN, 1), Input::shoot(1, 10_001)]
    {
        assert_eq!(act(&mut game, 0, bad), Err(Refusal::BadInput as i32), "{bad:?}");
    }
    assert_eq!(act(&mut game, 0, Input::shoot(-10_000, 10_000)).unwrap().ammunition, 19);
    wait(&mut game, 2);
    assert_eq!(act(&mut game, 0, Input::shoot(1, 0)), Err(Refusal::Reloading as i32));
    assert_eq!(act(&mut game, 0, Input::shoot(1, 0)).unwrap().ammunition, 18);
}

#[test]
fn third_hit_kills_and_the_victim_respawns() {
    let mut game = duel(SETUP);
    assert_eq!([(); 3].map(|()| fire(&mut game).kill), [false, false, true]);
    assert_eq!(coins(&game, "ann"), 3 + 5);
    assert_eq!(act(&mut game, 1, Input::shoot(-1, 0)), Err(Refusal::Dead as i32));
    assert!(!fire(&mut game).hit);
    wait(&mut game, 34);
    assert_eq!(motion(&game, 1), None);
    wait(&mut game, 1);
    assert!(motion(&game, 1).is_some());
}

/// Bob walks down to the wall at y = 170. Ann's line of fire crosses the wall at y = 120.
#[test]
fn walls_stop_fighters_and_bullets() {
    let mut game = duel(SETUP);
    act(&mut game, 1, Input::walk(Direction::Down)).unwrap();
    act(&mut game, 0, Input::walk(Direction::Down)).unwrap();
    wait(&mut game, 7);
    act(&mut game, 0, Input::walk(Direction::Still)).unwrap();
    wait(&mut game, 20);
    let [ann, bob] = [0, 1].map(|seat| motion(&game, seat).unwrap().at(30));
    assert_eq!([ann, bob], [Point(80, 124), Point(480, 148)]);
    assert!(!act(&mut game, 0, Input::shoot(400, 24)).unwrap().hit);
}

#[test]
fn blocked_diagonal_slides_along_the_edge() {
    let mut game = duel(SETUP);
    act(&mut game, 0, Input::walk(Direction::UpRight)).unwrap();
    wait(&mut game, 10);
    assert_eq!(motion(&game, 0).unwrap().direction(), Direction::Right);
}

#[test]
fn crate_gives_bullets_and_returns() {
    let mut game = duel(MatchSetup { ammunition: 0, ..SETUP });
    act(&mut game, 0, Input::walk(Direction::Down)).unwrap();
    wait(&mut game, 25);
    let reply = act(&mut game, 0, Input::walk(Direction::Still)).unwrap();
    assert_eq!((reply.ammunition, reply.crates, seen(&game, Viewer::Spectator, CRATE)), (10, 1, None));
    wait(&mut game, 100);
    assert!(seen(&game, Viewer::Spectator, CRATE).is_some());
}

#[test]
fn ammunition_is_private() {
    let mut game = duel(SETUP);
    fire(&mut game);
    let bullets = [Viewer::Seat(0), Viewer::Seat(1), Viewer::Spectator].map(|it| seen(&game, it, AMMUNITION));
    assert_eq!(bullets, [Some(Kind::Ammunition(19)), Some(Kind::Ammunition(20)), None]);
}

#[test]
fn kill_limit_ends_the_match_and_pays_the_places() {
    let mut game = duel(MatchSetup { kills_max: 1, ..SETUP });
    (0..3).for_each(|_| _ = fire(&mut game));
    let summary = game.summary().unwrap();
    let places: Vec<_> = summary.standings.iter().map(|it| (&*it.name, it.place, it.coins)).collect();
    assert_eq!((&*summary.winner, &places[..]), ("ann", &[("ann", 1, 23), ("bob", 2, 5)][..]));
    assert_eq!([coins(&game, "ann"), coins(&game, "bob")], [23, 5]);
    assert_eq!(Skirmish::winners(&summary), [0]);
}

#[test]
fn draw_at_the_time_limit_has_no_winner() {
    let mut game = duel(MatchSetup { seconds: 1, ..SETUP });
    wait(&mut game, 20);
    let summary = game.summary().unwrap();
    assert!(summary.winner.is_empty() && summary.standings.iter().all(|it| it.place == 1), "{summary:?}");
    assert!(Skirmish::winners(&summary).is_empty());
}

#[test]
fn players_who_leave_get_no_place_reward() {
    let mut game = duel(SETUP);
    fire(&mut game);
    game.leave(0);
    wait(&mut game, 1);
    assert_eq!((motion(&game, 0), game.summary()), (None, None));
    game.leave(1);
    wait(&mut game, 1);
    assert_eq!((game.summary().unwrap().winner, coins(&game, "ann")), (String::new(), 1));
}

#[test]
fn absent_players_are_marked() {
    let marks = |game: &mut Game| {
        wait(game, 1);
        game.view(Viewer::Seat(0)).into_keys().filter(|id| *id >= AWAY).collect::<Vec<_>>()
    };
    let mut game = duel(MatchSetup { computers: 1, ..SETUP });
    assert!(marks(&mut game).is_empty());
    game.disconnect(1);
    assert_eq!(marks(&mut game), [AWAY + 1]);
    game.connect(1, "bob");
    assert!(marks(&mut game).is_empty());
    game.leave(1);
    assert_eq!(marks(&mut game), [LEFT + 1]);
}

/// Earlier releases have stored hashes of a state without the marks.
#[test]
fn absence_does_not_change_the_hash() {
    let mut game = duel(SETUP);
    game.disconnect(1);
    wait(&mut game, 1);
    let while_away = game.game().unwrap().hash();
    game.connect(1, "bob");
    wait(&mut game, 1);
    assert_eq!(while_away, hash::wide(&game.game().unwrap().snapshot()) as u64);
}

#[test]
fn open_seat_appears_when_its_player_joins() {
    let mut game = Game::new(&MatchRequest::new("open", &SETUP).player("ann").open_seats(1)).unwrap();
    assert!(!fire(&mut game).hit && seen(&game, Viewer::Spectator, NAME + 1).is_none());
    game.connect(1, "bob");
    assert!(fire(&mut game).hit);
}

#[test]
fn setup_outside_the_limits_fails_the_start() {
    let too_many = MatchSetup { computers: u32::MAX, ..SETUP };
    for setup in [SETUP, too_many, MatchSetup { seconds: 0, computers: 1, ..SETUP }] {
        assert!(Game::new(&MatchRequest::new("bad", &setup).player("ann")).is_err(), "{setup:?}");
    }
}

#[test]
fn computers_fight_but_earn_nothing() {
    let setup = MatchSetup { seconds: 30, computers: 3, ..SETUP };
    let mut game = Game::new(&MatchRequest::new("practice", &setup).player("ann")).unwrap();
    wait(&mut game, 600);
    let summary = game.summary().unwrap();
    assert!(summary.standings[0].kills > 0 && summary.winner.is_empty(), "{summary:?}");
    assert!(game.events().iter().all(|it| it.account == "ann"));
}

/// Bob zigzags across Ann's line of fire. Ann shoots once at Bob as shown in a state, which is `delay`
/// ticks older than the server's when the shot arrives. Returns the hits of 100 such duels.
fn hits_with_delay(delay: u32, is_compensated: bool) -> usize {
    let is_hit = |seed: &u64| {
        let mut game = duel(SETUP);
        let mut random = Random::new(*seed, 0);
        let seen_tick = 2 + random.below(5) as u32;
        let mut shot = Input::default();
        for tick in 1..=seen_tick + delay {
            if tick % 4 == 1 {
                let dx = random.below(3) as i32 - 1;
                game.input(1, &Input::walk(Direction::of(dx, 2 * random.below(2) as i32 - 1)));
            }
            wait(&mut game, 1);
            if tick == seen_tick {
                let Point(x, y) = motion(&game, 1).unwrap().at(tick);
                shot = Input::shoot(x - 80, y - 60);
            }
        }
        game.input_seen(0, &shot, if is_compensated { seen_tick.into() } else { 0 });
        game.tick().unwrap()[0].unwrap().hit
    };
    (0..100).filter(is_hit).count()
}

/// A round trip of 100 ms is two ticks, and the page's interpolation adds two.
#[test]
fn lag_compensation_keeps_the_hit_rate() {
    let direct = hits_with_delay(0, true);
    for delay in [2, 4] {
        let compensated = hits_with_delay(delay, true);
        let plain = hits_with_delay(delay, false);
        println!(
            "hits: {direct} without delay; {delay} ticks late, {compensated} compensated and {plain} not"
        );
        assert!(direct >= 95 && compensated * 100 >= direct * 95 && plain * 100 <= direct * 70);
    }
}

/// Bob leaves the line of fire after tick 2.
#[test]
fn shot_is_rewound_by_at_most_eight_ticks() {
    for (ticks, is_hit) in [(8, true), (9, false)] {
        let mut game = duel(SETUP);
        act(&mut game, 1, Input::walk(Direction::Down)).unwrap();
        wait(&mut game, ticks);
        game.input_seen(0, &Input::shoot(1, 0), 2);
        assert_eq!(game.tick().unwrap()[0].unwrap().hit, is_hit, "after {ticks} ticks");
    }
}

#[test]
fn rewound_shot_does_not_hit_the_dead() {
    let mut game = duel(SETUP);
    (0..3).for_each(|_| _ = fire(&mut game));
    wait(&mut game, 3);
    game.input_seen(0, &Input::shoot(1, 0), 11);
    assert!(!game.tick().unwrap()[0].unwrap().hit);
}

/// Ten players send five random inputs a second each. `each_tick` gets the number of the tick.
fn play_randomly(seed: u64, seconds: u32, mut each_tick: impl FnMut(&Game, u32)) -> Game {
    let setup = MatchSetup { seconds, ammunition: 200, ..SETUP };
    let request = MatchRequest::new("random", &setup).party((0..10).map(|seat| format!("bot-{seat}")));
    let (mut game, mut random) = (Game::new(&request.seed(seed)).unwrap(), Random::new(seed, 0));
    for tick in 1..=seconds * 20 {
        for seat in (0..10).filter(|seat| (seat + tick) % 4 == 0) {
            let [dx, dy] = [(); 2].map(|()| random.below(201) as i32 - 100);
            let walk = Input::walk(Direction::of(dx / 34, dy / 34));
            game.input(seat, &if random.below(5) < 2 { Input::shoot(dx, dy) } else { walk });
        }
        game.tick().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        each_tick(&game, tick);
    }
    game
}

#[test]
fn random_play_is_deterministic_and_adds_up() {
    for seed in 0..3 {
        let game = play_randomly(seed, 60, |game, tick| {
            let position = motion(game, tick % 10).map(|motion| motion.at(tick));
            assert!(position.is_none_or(|it| it.is_free(RADIUS)), "seed {seed}: {position:?} is in a wall");
        });
        let standings = game.summary().unwrap().standings;
        let [kills, deaths] = standings.iter().fold([0, 0], |[k, d], it| [k + it.kills, d + it.deaths]);
        assert!(kills > 0 && kills == deaths, "seed {seed}: {standings:?}");
        assert!(standings.iter().all(|it| it.coins == coins(&game, &it.name)), "seed {seed}");
    }
}

#[test]
fn deltas_are_at_most_a_fifth_of_full_states() {
    let mut states: Vec<Vec<(u32, Vec<u8>)>> = Vec::new();
    play_randomly(7, 20, |game, _| {
        states.push(game.view(Viewer::Seat(0)).iter().map(|(id, it)| (*id, it.encode_to_vec())).collect());
    });
    let size = |old: &[(u32, Vec<u8>)], new: &[(u32, Vec<u8>)]| {
        let mut bytes = Vec::new();
        delta::encode(
            old.iter().map(|it| (it.0, &it.1[..])),
            new.iter().map(|it| (it.0, &it.1[..])),
            &mut bytes,
        );
        bytes.len()
    };
    for age in 2..=5 {
        let full: usize = states[age..].iter().map(|new| size(&[], new)).sum();
        let deltas: usize = states.iter().zip(&states[age..]).map(|(old, new)| size(old, new)).sum();
        println!("age {age}: {deltas} of {full} bytes");
        assert!(deltas * 5 <= full, "age {age}: {deltas} of {full} bytes");
    }
}
