// The conformance driver of the C++ wrapper, and through it of the C library.
#include <poll.h>
#include <unistd.h>

#include <cmath>
#include <fstream>
#include <iostream>
#include <linkstead/linkstead.hpp>
#include <list>
#include <sstream>

#include "conformance_game.hpp"

namespace {

using namespace linkstead;
using namespace linkstead::generated;
using Words = std::vector<std::string>;

[[noreturn]] void fail(const std::string& reason) {
    std::cerr << "driver: " << reason << '\n';
    std::abort();
}

template <class... Parts>
void print(const char* event, const Parts&... parts) {
    std::cout << event;
    ((std::cout << ' ' << parts), ...);
    std::cout << std::endl;
}

std::string hex(std::string_view bytes) {
    std::string text;
    for (const char byte : bytes) {
        for (const int shift : {4, 0})
            text += "0123456789abcdef"[static_cast<std::uint8_t>(byte) >> shift & 15];
    }
    return text.empty() ? "-" : text;
}

std::string unhex(const std::string& text) {
    const auto digit = [&](std::size_t at) { return text[at] <= '9' ? text[at] - '0' : text[at] - 'a' + 10; };
    std::string bytes;
    for (std::size_t at = 0; at + 1 < text.size(); at += 2)
        bytes += static_cast<char>(digit(at) << 4 | digit(at + 1));
    return bytes;
}

template <class T>
T parse(const std::string& text) {
    T message;
    if (!decode(unhex(text), message)) fail("malformed message " + text);
    return message;
}

std::uint32_t number(const std::string& text) { return static_cast<std::uint32_t>(std::stoul(text)); }

std::string describe(const Error& error) {
    if (error.is(Probe::Errors::NotAllowed)) return "game NOT_ALLOWED 0";
    switch (error.kind) {
        case LINKSTEAD_ERROR_KIND_REFUSED:
            return "code " + error.name + ' ' + std::to_string(error.retry_after_ms);
        case LINKSTEAD_ERROR_KIND_TIMEOUT: return "timeout - 0";
        case LINKSTEAD_ERROR_KIND_LOST: return "lost - 0";
        case LINKSTEAD_ERROR_KIND_DECODE: return "decode - 0";
        default: return "other - 0";
    }
}

std::string describe_close(const Error& cause) {
    switch (cause.kind) {
        case LINKSTEAD_ERROR_KIND_REFUSED: return "code " + cause.name;
        case LINKSTEAD_ERROR_KIND_GAME: return "game " + cause.name;
        case LINKSTEAD_ERROR_KIND_NO_TOKEN: return "storage -";
        case LINKSTEAD_ERROR_KIND_PROTOCOL: return "protocol -";
        default: return "lost -";
    }
}

auto print_reply(const std::string& id) {
    return [id](const auto& reply) {
        reply ? print("reply", id, hex(encode(*reply))) : print("error", id, describe(reply.error()));
    };
}

void recode(const Words& words) {
    Everything message;
    const bool is_valid = decode(unhex(words[2]), message);
    is_valid ? print("reply", words[1], hex(encode(message))) : print("error", words[1], "decode - 0");
}

void fields(const Words& words) {
    const auto it = parse<Everything>(words[2]);
    print("reply", words[1], it.an_int32, it.an_int64, it.a_uint32, it.a_uint64, it.a_sint32, it.a_sint64,
          it.a_fixed64, it.an_sfixed64, hex(it.text));
}

std::string row_word(const DataItemsRow& item) {
    std::string levels;
    for (const std::int32_t level : item.levels)
        levels += (levels.empty() ? "" : ",") + std::to_string(level);
    return std::to_string(item.id) + ':' + hex(item.name) + ':' + levels;
}

Recipients recipients(const std::string& word) {
    if (word == "all") return Recipients::all();
    if (word == "leader") return Recipients::leader();

    std::vector<std::uint32_t> seats;
    std::istringstream stream(word);
    for (std::string seat; std::getline(stream, seat, ',');) seats.push_back(number(seat));
    return Recipients::seats(std::move(seats));
}

/// A joined match or a zone client. Its buffer and its predictor hold the sum.
class Seat {
public:
    Seat(Match<decltype(Matches::Tally)> match, const std::string& id) : match_(std::move(match)) {
        match_.on_joined([this, id](const linkstead_seat& seat) {
            clock_ = ServerClock(seat.tick_rate);
            print("reply", id, "-");
        });
        match_.on_state([this](const State<Piece>& state) { receive(state); });
        match_.on_packet([](const ReceivedPacket& packet) {
            print("packet", packet.seat, packet.channel, packet.is_private, packet.is_reliable,
                  hex(packet.data));
        });
        match_.on_gap(
            [](std::optional<std::uint32_t> seat) { print("gap", seat ? std::to_string(*seat) : "-"); });
        match_.on_throttled([](std::uint64_t count) { print("throttled", count); });
        match_.on_end([this, id](const Result<Outcome<Amount>>& end) {
            if (end) return print("ended", hex(encode(end->summary)));
            if (!match_.seat()) print("error", id, describe(end.error()));
        });
    }

    explicit Seat(ZoneClient<decltype(Matches::Room)> world) : world_(std::move(world)) {
        world_.on_visit([this](const linkstead_seat& seat) {
            clock_ = ServerClock(seat.tick_rate);
            buffer_ = {};
            predictor_ = {0, add};
            print("visit", hex(world_.zone()), hex(world_.reason()));
        });
        world_.on_state([this](const State<Piece>& state) { receive(state); });
        world_.on_end([](const Error& end) { print("zone_ended", end.name, hex(end.reason)); });
    }

    /// Returns false for a command that does not concern a match.
    bool run(const Words& words) {
        const std::string& command = words[0];
        const std::string& id = words[1];
        if (command == "input") {
            input(id, parse<Amount>(words[2]), std::nullopt);
        } else if (command == "predict") {
            predictor_.predict(input(id, {number(words[2])}, number(words[3])), number(words[2]));
        } else if (command == "packet") {
            send_packets(words) ? print("reply", id, "-") : print("error", id, "other - 0");
        } else if (command == "leave") {
            world_.leave(print_reply(id));
        } else if (command == "predicted") {
            print("reply", id, predictor_.state());
        } else if (command == "elapsed") {
            print("reply", id, clock_.estimate(std::chrono::steady_clock::now()).elapsed_ms);
        } else if (command == "sample") {
            const auto sample = buffer_.sample(std::stod(words[2])).value();
            print("reply", id, sample.from, sample.to, std::lround(100 * sample.fraction));
        } else {
            return false;
        }
        return true;
    }

private:
    static void add(std::uint64_t& sum, const std::uint64_t& amount) { sum += amount; }

    void receive(const State<Piece>& state) {
        const std::uint64_t sum = state.entities.at(0).second.value;
        clock_.observe(std::chrono::steady_clock::now(), state);
        buffer_.add(state, sum);
        predictor_.reconcile(sum, state.processed);
        std::cout << "state";
        for (const auto& [key, piece] : state.entities) std::cout << ' ' << key << ':' << hex(encode(piece));
        std::cout << std::endl;
    }

    bool send_packets(const Words& words) {
        const Recipients to = recipients(words[2]);
        const std::uint32_t channel = number(words[4]);
        const std::string data = unhex(words[5]);
        for (std::uint32_t left = words.size() > 6 ? number(words[6]) : 1; left > 0; --left) {
            const linkstead_status status = words[3] == "1"
                                                ? match_.send_packet(channel, data, to)
                                                : match_.send_unreliable_packet(channel, data, to);
            if (status != LINKSTEAD_STATUS_OK) return false;
        }
        return true;
    }

    std::uint64_t input(const std::string& id, const Amount& amount, std::optional<std::uint64_t> seen_tick) {
        const auto done = [id](const Result<Applied<Amount>>& applied) {
            if (!applied) return print("error", id, describe(applied.error()));
            const bool is_rejected = applied->rejection == Matches::TallyRejections::NotAllowed;
            print("reply", id, is_rejected ? "rejected NOT_ALLOWED" : hex(encode(applied->reply)));
        };
        return world_.seat() ? world_.input(amount, done, seen_tick) : match_.input(amount, done, seen_tick);
    }

    Match<decltype(Matches::Tally)> match_;
    ZoneClient<decltype(Matches::Room)> world_;
    ServerClock clock_{0};
    InterpolationBuffer<std::uint64_t> buffer_;
    Predictor<std::uint64_t, std::uint64_t> predictor_{0, add};
};

class Driver {
public:
    void poll() {
        if (client_) client_->poll();
    }

    void run(const Words& words) {
        const std::string& command = words[0];
        if (command == "connect") return connect(words);
        if (command == "recode") return recode(words);
        if (command == "fields") return fields(words);
        if (command == "credential") {
            credential_ = words;
        } else if (command == "retry_first_login") {
            first_retries_max_ = 20;
        } else if (client_) {
            run_connected(words);
        } else {
            fail("no client for " + command);
        }
    }

private:
    void run_connected(const Words& words) {
        const std::string& command = words[0];
        if (command == "probe") return static_cast<void>(client_->probe());
        if (command == "reconnect") return static_cast<void>(client_->reconnect());
        if (command == "close") return static_cast<void>(client_->close());
        if (command == "enter")
            return static_cast<void>(seats_.emplace_back(client_->enter(Matches::Room, unhex(words[1]))));
        if (command == "resume")
            return static_cast<void>(seats_.emplace_back(client_->resume(Matches::Room, unhex(words[1]))));
        const std::string& id = words.at(1);
        if (command == "request") return request(words);
        if (command == "rows") return rows(id);
        if (command == "join")
            return static_cast<void>(seats_.emplace_back(client_->join(Matches::Tally), id));
        if (command == "join_turns" || command == "join_packets") {
            const auto& type = command == "join_turns" ? Matches::Turns : Matches::Voice;
            return static_cast<void>(seats_.emplace_back(client_->join(type, {std::stoull(words[2])}), id));
        }
        if (!seats_.empty() && seats_.back().run(words)) return;
        if (command == "subscribe") return subscribe(words);
        if (command == "current")
            return print("reply", id, hex(encode(subscriptions_.at(words[2]).value().value())));
        if (command == "is_new") return print("reply", id, client_->is_new_account() ? "true" : "false");
        if (command == "account") return print("reply", id, hex(client_->account()));
        if (command == "ban") return print("reply", id, ban_);
        if (command != "unsubscribe") fail("unknown command " + command);
        subscriptions_.erase(id);
        print("reply", id, "-");
    }

    void connect(const Words& words) {
        std::stringstream roots;
        if (words[7] != "-") roots << std::ifstream(words[7]).rdbuf();
        const std::string ca = roots.str();
        Words texts = credential_.empty() ? Words{"-", words[2], words[3]} : credential_;
        std::transform(texts.begin() + 1, texts.end(), texts.begin() + 1, unhex);
        Options options(words[1].c_str());
        if (credential_.empty()) {
            options.account = texts[1].c_str();
            options.token = texts[2].c_str();
        } else {
            options.storage_path = texts[1].c_str();
            options.method = texts[2].c_str();
            options.name = texts[3].c_str();
            options.secret = texts[4].c_str();
            options.code = texts[5].c_str();
        }
        options.no_resume = words[4] == "0";
        options.no_reconnect = words[5] == "0";
        options.keep_alive_ms = number(words[6]);
        options.ca_pem = ca.c_str();
        options.first_login_retries_max = first_retries_max_;
        credential_.clear();
        client_.emplace(options);
        client_->on_connected([](const linkstead_login& /*login*/) { print("connected"); });
        client_->on_queued([](const linkstead_queued& queued) { print("queued", queued.position); });
        client_->on(Probe::Note, [](const Note& note) { print("push", hex(encode(note))); });
        client_->on_closed([this](const Error& cause) {
            ban_ = cause.is_ban ? std::to_string(cause.ban_until_s) + ' ' + hex(cause.reason) : "-";
            print("closed", describe_close(cause));
        });
    }

    void request(const Words& words) {
        static const std::map<std::string, Rpc<Note, Note>> with_notes{
            {"who", Probe::Who},       {"sleep", Probe::Sleep}, {"fail", Probe::Fail},
            {"notify", Probe::Notify}, {"mail", Probe::Mail},   {"start", Probe::Start}};
        const auto done = print_reply(words[1]);
        if (words[2] == "echo") {
            client_->request(Probe::Echo, parse<Everything>(words[4]), done, number(words[3]));
        } else if (words[2] == "plain_add") {
            client_->request(Probe::Add, parse<Add>(words[4]), done, number(words[3]));
        } else if (words[2] == "add") {
            client_->request_once(Probe::Add, parse<Add>(words[4]), done);
        } else {
            client_->request(with_notes.at(words[2]), parse<Note>(words[4]), done, number(words[3]));
        }
    }

    void subscribe(const Words& words) {
        const std::string& id = words[1];
        Subscription<Note>& added = subscriptions_[id];
        added = words[2] == "purse" ? client_->subscribe(Probe::Purse)
                                    : client_->subscribe(Probe::Board, parse<Note>(words[3]));
        added.on_change([id](const Note& note) { print("value", id, hex(encode(note))); });
        added.on_end([id](const Error& error) { print("error", id, describe(error)); });
    }

    /// Requests the pages one after the other, and prints their rows after those in `words`.
    void fetch(const std::string& id, const DataVersion& version, std::uint32_t page,
               const std::string& words) {
        if (page == version.pages) return print("reply", id + words);
        client_->request(GameData::Fetch, {version.hash, page}, [=](const Result<DataPage>& rows) {
            if (!rows) return print("error", id, describe(rows.error()));
            std::string longer = words;
            for (const auto& item : rows->items) longer += ' ' + row_word(item);
            fetch(id, version, page + 1, longer);
        });
    }

    void rows(const std::string& id) {
        version_ = client_->subscribe(GameData::Current);
        version_.on_change([this, id](const DataVersion& version) { fetch(id, version, 0, ""); });
    }

    std::optional<Client> client_;
    /// The earlier ones stay, so that the library ends them.
    std::list<Seat> seats_;
    Subscription<DataVersion> version_;
    std::map<std::string, Subscription<Note>> subscriptions_;
    Words credential_;
    std::uint32_t first_retries_max_ = 0;
    std::string ban_ = "-";
};

Words split(const std::string& line) {
    Words words;
    std::istringstream stream(line);
    for (std::string word; stream >> word;) words.push_back(word);
    return words;
}

}  // namespace

int main() {
    Driver driver;
    std::string unread;
    std::vector<char> buffer(1 << 16);
    for (pollfd input{STDIN_FILENO, POLLIN, 0};; driver.poll()) {
        if (poll(&input, 1, 2) <= 0) continue;
        const ssize_t size = read(STDIN_FILENO, buffer.data(), buffer.size());
        if (size <= 0) return 0;
        unread.append(buffer.data(), static_cast<std::size_t>(size));
        for (std::size_t end = 0; (end = unread.find('\n')) != std::string::npos; unread.erase(0, end + 1)) {
            driver.run(split(unread.substr(0, end)));
        }
    }
}
