// A guest of examples/cards who joins a guild, chats and plays a duel.
//
//     duel URL CA_FILE GUILD NAME SAY HEAR PAUSE_MS QUEUE
//
// It founds GUILD unless it exists. It says the lines NAME-0 to NAME-(SAY - 1), and meanwhile plays a duel
// from QUEUE, which is `live` or `slow`; it waits for PAUSE_MS between its turns to do either. It exits once
// that is done and it has heard HEAR lines, its own included. CA_FILE and QUEUE may be `-`.
//
// It prints `account ID`, `ready` once it is in the guild, `sent TEXT`, `said ACCOUNT TEXT` for each line of
// the guild, `joined SEAT`, `played SEAT CARD` for each move of either player, `result won|lost|drawn`, and
// `reconnected`.
#include <fstream>
#include <iostream>
#include <linkstead/linkstead.hpp>
#include <sstream>
#include <thread>

#include "cards.hpp"

namespace {

using namespace linkstead;
using namespace linkstead::generated;

[[noreturn]] void fail(const std::string& reason) {
    std::cerr << "duel: " << reason << '\n';
    std::exit(1);
}

void print(const std::string& line) { std::cout << line << std::endl; }

KitConversation guild_chat() { return {KitChatKind::Guild}; }

/// Its steps block and poll, which keeps a script short. A game polls once per frame instead.
class Guest {
public:
    explicit Guest(const Options& options) : client_(options) {
        client_.on_closed([](const Error& cause) { fail(cause.message); });
        client_.on_connected([](const linkstead_login& login) {
            print(login.is_first ? std::string("account ") + login.account : "reconnected");
        });
    }

    void pause(std::uint32_t milliseconds) {
        const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(milliseconds);
        do {
            client_.poll();
            std::this_thread::sleep_for(std::chrono::milliseconds(2));
        } while (std::chrono::steady_clock::now() < end);
    }

    void claim_mail() {
        for (const KitLetter& letter : require(send(Mail::Inbox, {})).letters) {
            if (!letter.is_claimed) require(send(Mail::Claim, {letter.id}));
        }
    }

    /// Another guest may found the guild at the same time, so a refusal only leads to another attempt.
    void enter_guild(const std::string& name) {
        for (int attempts = 0; !require(send(Guilds::Mine, {})).guild; ++attempts) {
            if (attempts == 20) fail("failed to found or join " + name);
            const auto found = require(send(Guilds::Search, {name})).guilds;
            const bool exists = !found.empty() && found[0].name == name;
            if (exists ? !send(Guilds::Join, {found[0].id}) : !send(Guilds::Found, {name})) pause(250);
        }
        history_ = client_.subscribe(Chat::History, {guild_chat()});
        history_.on_end([](const Error& error) { fail(error.message); });
        print("ready");
    }

    void say(const std::string& text) {
        require(send(Chat::Send, {0, guild_chat(), text}, true));
        print("sent " + text);
    }

    /// Prints the new lines, and returns the count of all. The view has only the latest ones, so it is just
    /// the trigger.
    std::uint64_t hear() {
        const auto& latest = history_.value();
        if (!latest || latest->lines.empty() || latest->lines.back().number <= heard_) return heard_;
        for (const KitChatLine& line : require(send(Chat::History, {guild_chat(), heard_})).lines) {
            print("said " + line.account + ' ' + line.text);
            heard_ = line.number;
        }
        return heard_;
    }

    void start_duel(const std::string& queue) {
        const Deck deck{require(send(Cards::OpenPack, {}, true)).names};
        require(send(Duels::Enqueue, {0, queue, deck}, true));
        is_duelling_ = true;
        duel_ = client_.join(Matches::Duel);
        duel_.on_joined([](const linkstead_seat& seat) { print("joined " + std::to_string(seat.index)); });
        duel_.on_state([this](const State<DuelState>& state) { print_moves(state.entities.at(0).second); });
        duel_.on_end([this](const Result<Outcome<DuelSummary>>& end) {
            if (!end || !end->aborted.empty()) fail(end ? end->aborted : end.error().message);
            const auto& winner = end->summary.winner;
            print(!winner ? "result drawn" : *winner == duel_.seat()->index ? "result won" : "result lost");
            is_duelling_ = false;
        });
    }

    /// Plays a card if it is this guest's turn. Returns whether the duel continues.
    bool play() {
        // A state that lacks the previous move still shows that turn.
        if (!is_duelling_ || !duel_.state() || duel_.state()->processed < last_input_) return is_duelling_;
        const DuelState& table = duel_.state()->entities.at(0).second;
        if (table.summary || table.turn != duel_.seat()->index) return true;
        last_input_ = duel_.input({table.sides.at(table.turn).hand.at(0).name}, [](const auto& applied) {
            if (applied && applied->rejection != 0) fail("a card was rejected");
        });
        return true;
    }

private:
    template <class A>
    static A require(Result<A> result) {
        if (!result) fail(result.error().message);
        return std::move(*result);
    }

    /// Repeats a request after temporary failures. A new `once` request is sent only if the old one was not
    /// executed.
    template <class Q, class A>
    Result<A> send(const Rpc<Q, A>& rpc, const typename Rpc<Q, A>::Request& message, bool is_once = false) {
        while (true) {
            std::optional<Result<A>> outcome;
            const auto done = [&](Result<A> result) { outcome = std::move(result); };
            is_once ? client_.request_once(rpc, message, done) : client_.request(rpc, message, done);
            while (!outcome) pause(0);
            const linkstead_retry retry = *outcome ? LINKSTEAD_RETRY_NEVER : outcome->error().retry;
            if (retry == LINKSTEAD_RETRY_NEVER || (is_once && retry == LINKSTEAD_RETRY_UNKNOWN))
                return std::move(*outcome);
            pause(std::max(outcome->error().retry_after_ms, 100U));
        }
    }

    void print_moves(const DuelState& table) {
        for (std::size_t seat = 0; seat < table.sides.size(); ++seat) {
            const auto& played = table.sides[seat].played;
            for (std::size_t& shown = shown_[seat]; shown < played.size(); ++shown) {
                print("played " + std::to_string(seat) + ' ' + played[shown].name);
            }
        }
    }

    Client client_;
    Subscription<KitChatHistory> history_;
    std::uint64_t heard_ = 0;
    Match<decltype(Matches::Duel)> duel_;
    bool is_duelling_ = false;
    std::uint64_t last_input_ = 0;
    /// The printed moves by seat.
    std::map<std::size_t, std::size_t> shown_;
};

}  // namespace

int main(int count, char** values) {
    if (count != 9) fail("usage: duel URL CA_FILE GUILD NAME SAY HEAR PAUSE_MS QUEUE");
    const std::vector<std::string> arguments(values + 1, values + count);
    const auto number = [&](std::size_t at) { return static_cast<std::uint32_t>(std::stoul(arguments[at])); };
    std::stringstream roots;
    if (arguments[1] != "-" && !(roots << std::ifstream(arguments[1]).rdbuf()))
        fail("failed to read " + arguments[1]);
    const std::string ca = roots.str();
    Options options(arguments[0].c_str());
    // Each run is a new guest.
    options.saved_login = "";
    options.ca_pem = ca.c_str();
    options.first_login_retries_max = 20;

    Guest guest(options);
    guest.claim_mail();
    guest.enter_guild(arguments[2]);
    if (arguments[7] != "-") guest.start_duel(arguments[7]);
    for (std::uint32_t said = 0;; guest.pause(number(6))) {
        if (said < number(4)) guest.say(arguments[3] + '-' + std::to_string(said++));
        const bool is_duelling = guest.play();
        if (guest.hear() >= number(5) && said == number(4) && !is_duelling) return 0;
    }
}
