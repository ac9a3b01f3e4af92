// Tests of what the conformance suite does not reach. The arguments are the URLs of `conformance-game dev`
// and of `cards dev`.
#include <filesystem>
#include <fstream>
#include <linkstead/linkstead.hpp>
#include <thread>

#include "check.h"
#include "conformance_game.hpp"

namespace {

using namespace linkstead;
using namespace linkstead::generated;

const char* game_url = nullptr;
const char* cards_url = nullptr;

Options options_of(const char* account) {
    Options options(game_url);
    options.account = account;
    options.token = std::getenv("PASSWORD");
    return options;
}

void poll_until(Client& client, const std::function<bool()>& holds) {
    while (!holds()) {
        CHECK(client.poll() == LINKSTEAD_STATUS_OK || holds());
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
}

/// Passes a handler to `start`, and returns the result that it receives.
template <class T, class Start>
Result<T> wait(Client& client, const Start& start) {
    std::optional<Result<T>> outcome;
    start([&](Result<T> result) { outcome.emplace(std::move(result)); });
    poll_until(client, [&] { return outcome.has_value(); });
    return std::move(*outcome);
}

void requests_before_the_login_keep_their_order() {
    Client client(options_of("early"));
    const auto thread = std::this_thread::get_id();
    std::uint64_t received = 0;
    client.on(Probe::Note, [&](const Note& note) {
        CHECK(note.number == received++ && std::this_thread::get_id() == thread);
    });
    for (std::uint64_t number = 0; number < 40; ++number) client.request(Probe::Notify, {"", number});
    client.cancel(client.request(Probe::Notify, {"", 99}, [](const auto& /*reply*/) { CHECK(false); }));
    CHECK(wait<Note>(client, [&](auto done) { client.request(Probe::Who, {}, done); })->text == "early");
    poll_until(client, [&] { return received == 40; });
}

// Most of these requests exceed the limit in flight and fail at once, which overfills the library's queue.
void full_queue_loses_nothing_and_does_not_block_the_end() {
    Client client(options_of("flooder"));
    poll_until(client, [&] { return !client.account().empty(); });
    int completed = 0;
    int unsent = 0;
    const auto flood = [&] {
        for (int count = 0; count < 1000; ++count) {
            client.request(Probe::Sleep, {"", 100}, [&](const Result<Note>& reply) {
                ++completed;
                unsent += !reply && reply.error().kind == LINKSTEAD_ERROR_KIND_NOT_SENT ? 1 : 0;
            });
        }
    };
    flood();
    poll_until(client, [&] { return completed == 1000; });
    CHECK(unsent > 256);
    flood();
}

void numbered_request_runs_once() {
    Client client(options_of("payer"));
    const auto numbered = wait<Numbered<Note>>(client, [&](auto done) {
        client.number(Probe::Add, {0, 5}, done);
    });
    CHECK(numbered->number() != 0);
    const auto send = [&] {
        return wait<Note>(client, [&](auto done) { client.request(*numbered, done); })->number;
    };
    const std::uint64_t balance = send();
    CHECK(balance >= 5 && send() == balance);
}

void each_login_requests_a_fresh_token() {
    Options options = options_of("ticketed");
    options.fresh_tokens = true;
    options.no_resume = true;
    Client client(options);
    int tokens = 0;
    int logins = 0;
    client.on_token_needed(
        [&] { tokens += client.provide_token(options.token) == LINKSTEAD_STATUS_OK ? 1 : 0; });
    client.on_connected([&](const linkstead_login& login) {
        CHECK(login.is_first == (logins++ == 0) && !login.is_resumed);
        if (login.is_first) CHECK(client.reconnect() == LINKSTEAD_STATUS_OK);
    });
    poll_until(client, [&] { return logins == 2; });
    CHECK(tokens == 2);
}

void saved_text_continues_a_guest() {
    std::string saved;
    std::string account;
    for (const bool is_new : {true, false}) {
        Options options(cards_url);
        options.saved_login = saved.c_str();
        Client client(options);
        saved.clear();
        client.on_save_login([&](std::string_view text) { saved = text; });
        client.on_connected([&](const linkstead_login& /*login*/) { CHECK(!saved.empty()); });
        poll_until(client, [&] { return !client.account().empty(); });
        CHECK(client.is_new_account() == is_new && (is_new || client.account() == account));
        account = client.account();
    }
}

/// `kind` is 0 for Tally and 2 for Voice.
std::uint64_t start_match(Client& client, std::uint64_t kind = 0) {
    const std::string name = std::to_string(std::chrono::steady_clock::now().time_since_epoch().count());
    return wait<Note>(client, [&](auto done) { client.request(Probe::Start, {name, kind}, done); })->number;
}

void match_is_joined_by_ticket_and_has_a_result() {
    Client client(options_of("player"));
    const std::uint64_t id = start_match(client);
    const auto ticket = wait<Ticket>(client, [&](auto done) { client.ticket(Matches::Tally, id, done); });
    auto match = client.join(Matches::Tally, *ticket);
    poll_until(client, [&] { return match.state().has_value(); });
    CHECK(match.seat()->match_id == id && match.seat()->tick_rate > 0 && !match.is_recovering());
    CHECK(match.state()->find(3)->label == "never changes" && match.state()->find(4) == nullptr);
    CHECK(match.input({6}) == 1 && match.input({0}) == 2);
    CHECK(wait<Outcome<Amount>>(client, [&](auto done) { match.on_end(done); })->summary.value == 6);
    CHECK(!wait<Applied<Amount>>(client, [&](auto done) { CHECK(match.input({1}, done) == 0); }));
    const auto result =
        wait<Outcome<Amount>>(client, [&](auto done) { client.result(Matches::Tally, id, done); });
    CHECK(result->match_id == id && result->players.at(0) == "player" && result->aborted.empty());
}

void leaving_ends_the_match() {
    Client client(options_of("leaver"));
    auto match = client.join(Matches::Tally, {start_match(client)});
    bool has_ended = false;
    match.on_joined([&](const linkstead_seat& /*seat*/) { match.leave(); });
    match.on_end([&](const auto& end) {
        CHECK(end || end.error().name == "LEFT");
        has_ended = true;
    });
    poll_until(client, [&] { return has_ended; });
}

Match<decltype(Matches::Voice)> join_voice(Client& client) {
    auto match = client.join(Matches::Voice, {start_match(client, 2)});
    CHECK(match.send_packet(1, "") == LINKSTEAD_STATUS_UNKNOWN_ID);
    poll_until(client, [&] { return match.state().has_value(); });
    return match;
}

void refused_packet_names_its_cause() {
    Client client(options_of("refused"));
    poll_until(client, [&] { return !client.account().empty(); });
    auto voice = join_voice(client);
    CHECK(voice.send_packet(1, std::string(16385, 'x')) == LINKSTEAD_STATUS_TOO_LARGE);
    CHECK(voice.send_packet(1, "", Recipients::seats({})) == LINKSTEAD_STATUS_NO_RECIPIENTS);

    Client watcher(options_of("watcher"));
    auto watched = watcher.join(Matches::Voice, {voice.seat()->match_id});
    poll_until(watcher, [&] { return watched.seat().has_value(); });
    CHECK(watched.send_packet(1, "") == LINKSTEAD_STATUS_SPECTATOR);

    auto tally = watcher.join(Matches::Tally, {start_match(watcher)});
    poll_until(watcher, [&] { return tally.seat().has_value(); });
    CHECK(tally.send_packet(1, "") == LINKSTEAD_STATUS_NO_PACKETS);

    // The next run uses the same server, and needs these seats.
    tally.input({0});
    CHECK(wait<Outcome<Amount>>(watcher, [&](auto done) { tally.on_end(done); }));
    voice.input({0});
    CHECK(wait<Outcome<Amount>>(client, [&](auto done) { voice.on_end(done); }));
}

// There are more packets than the library's queue holds. The match ends before the poll that delivers them.
void packets_wait_for_their_handler_and_precede_the_end() {
    Client client(options_of("talker"));
    poll_until(client, [&] { return !client.account().empty(); });
    auto match = join_voice(client);
    for (std::uint32_t channel = 0; channel < 1500; ++channel)
        CHECK(match.send_packet(channel, "echo", Recipients::seats({0})) == LINKSTEAD_STATUS_OK);
    CHECK(wait<Applied<Amount>>(client, [&](auto done) { match.input({1}, done); }));

    match.input({0});
    Client watcher(options_of("listener"));
    while (!wait<Outcome<Amount>>(
        watcher, [&](auto done) { watcher.result(Matches::Voice, match.seat()->match_id, done); }))
        std::this_thread::sleep_for(std::chrono::milliseconds(20));

    std::uint32_t received = 0;
    match.on_packet(
        [&](const ReceivedPacket& packet) { CHECK(packet.channel == received++ && packet.data == "echo"); });
    CHECK(wait<Outcome<Amount>>(client, [&](auto done) { match.on_end(done); }) && received == 1500);
    CHECK(match.send_packet(1, "") == LINKSTEAD_STATUS_UNKNOWN_ID);
}

void handler_may_destroy_its_subscription_and_client() {
    std::optional<Client> client(options_of("destroyer"));
    Subscription<Note> outliving = client->subscribe(Probe::Purse);
    Subscription<Note> purse = client->subscribe(Probe::Purse);
    purse.on_change([&](const Note& note) {
        CHECK(client->poll() == LINKSTEAD_STATUS_IN_CALLBACK);
        purse = {};
        client.reset();
        CHECK(note.text.empty());
    });
    poll_until(*client, [&] { return !client; });
}

void request_after_the_close_fails_inside_a_poll() {
    Client client(options_of("late"));
    CHECK(client.close() == LINKSTEAD_STATUS_OK);
    const auto reply =
        wait<Note>(client, [&](auto done) { CHECK(client.request(Probe::Who, {}, done) == 0); });
    CHECK(reply.error().kind == LINKSTEAD_ERROR_KIND_CLOSED);
}

void contradictory_options_close_the_client() {
    const auto expect_invalid = [](const Options& options, std::string_view reason) {
        Client client(options);
        const auto reply = wait<Note>(client, [&](auto done) { client.request(Probe::Who, {}, done); });
        CHECK(reply.error().kind == LINKSTEAD_ERROR_KIND_INVALID &&
              reply.error().message.find(reason) != reason.npos);
    };
    Options options = options_of("confused");
    options.ca_pem = "a certificate";
    expect_invalid(options, "not encrypted");
    options.quic_hash = "00";
    expect_invalid(options, "needs quic://");
    options.storage_path = "login.txt";
    expect_invalid(options, "excludes");
    expect_invalid(Options(cards_url), "a guest needs");
}

// A write to a closed connection would otherwise kill the game.
void network_thread_blocks_sigpipe() {
    Client client(options_of("piper"));
    poll_until(client, [&] { return !client.account().empty(); });
    int blocking = 0;
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
        std::ifstream status(task.path() / "status");
        for (std::string line; std::getline(status, line);)
            blocking += line == "SigBlk:\t0000000000001000" ? 1 : 0;
    }
    CHECK(blocking > 0);
}

}  // namespace

int main(int count, char** arguments) {
    CHECK(count == 3);
    game_url = arguments[1];
    cards_url = arguments[2];
    requests_before_the_login_keep_their_order();
    full_queue_loses_nothing_and_does_not_block_the_end();
    numbered_request_runs_once();
    each_login_requests_a_fresh_token();
    saved_text_continues_a_guest();
    match_is_joined_by_ticket_and_has_a_result();
    leaving_ends_the_match();
    refused_packet_names_its_cause();
    packets_wait_for_their_handler_and_precede_the_end();
    handler_may_destroy_its_subscription_and_client();
    request_after_the_close_fails_inside_a_poll();
    contradictory_options_close_the_client();
    network_thread_blocks_sigpipe();
}
