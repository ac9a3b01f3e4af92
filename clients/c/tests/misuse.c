// Tests that misuse of the C interface returns its status. The argument is the URL of `conformance-game dev`.
#include <linkstead/linkstead.h>
#include <string.h>
#include <time.h>

#include "check.h"

#define EXPECT(status, call) CHECK((call) == LINKSTEAD_STATUS_##status)

static const linkstead_bytes empty = {NULL, 0};

typedef struct {
    linkstead_client* client;
    int connected;
    int failed;
    int closed;
    linkstead_error_kind cause;
} record;

static void receive(void* context, const linkstead_event* event) {
    record* seen = context;
    CHECK(seen->closed == 0);
    EXPECT(IN_CALLBACK, linkstead_poll(seen->client, receive, seen));
    EXPECT(IN_CALLBACK, linkstead_free(seen->client));
    seen->connected += event->kind == LINKSTEAD_EVENT_KIND_CONNECTED;
    seen->failed += event->kind == LINKSTEAD_EVENT_KIND_FAILED && event->is_last;
    seen->closed += event->kind == LINKSTEAD_EVENT_KIND_CLOSED;
    if (event->kind == LINKSTEAD_EVENT_KIND_CLOSED) seen->cause = event->error->kind;
}

static void poll_until(record* seen, const int* count) {
    const struct timespec pause = {0, 1000000};
    while (*count == 0) {
        const linkstead_status status = linkstead_poll(seen->client, receive, seen);
        CHECK(status == (seen->closed ? LINKSTEAD_STATUS_CLOSED : LINKSTEAD_STATUS_OK));
        CHECK(*count != 0 || !seen->closed);
        nanosleep(&pause, NULL);
    }
}

static record start(const char* url) {
    const linkstead_options options = {
        .size = sizeof options, .url = url, .account = "c", .token = getenv("PASSWORD")};
    record seen = {0};
    EXPECT(OK, linkstead_connect(&options, &seen.client));
    return seen;
}

// Expects `status` from each function that needs an open client.
static void expect_from_all(const linkstead_client* client, linkstead_status status) {
    uint64_t id = 0;
    bool flag = false;
    const linkstead_status results[] = {
        linkstead_close(client),
        linkstead_provide_token(client, ""),
        linkstead_probe(client),
        linkstead_reconnect(client),
        linkstead_notify(client, 1, 1, empty),
        linkstead_request(client, 1, 1, empty, 0, &id),
        linkstead_request_tagged(client, 1, 1, 1, empty, 0, &id),
        linkstead_request_once(client, 1, 1, empty, &id),
        linkstead_number(client, 1, 1, empty, &id),
        linkstead_request_numbered(client, 1, &id),
        linkstead_subscribe(client, 1, 1, empty, &id),
        linkstead_match_ticket(client, 1, 0, &id),
        linkstead_match_join(client, 1, 0, empty, &id),
        linkstead_match_input(client, 1, empty, 0, NULL, &id),
        linkstead_match_leave(client, 1, &id),
        linkstead_match_result(client, 1, 1, &id),
        linkstead_zone_enter(client, 5, "hall", false, &id),
        linkstead_match_is_recovering(client, 1, &flag),
        linkstead_match_send_packet(client, 1, 0, empty, 0, NULL, 0),
        linkstead_match_receive_packets(client, 1),
    };
    for (size_t at = 0; at < sizeof results / sizeof *results; ++at) CHECK(results[at] == status);
    CHECK(id == 0);
}

static void null_objects_are_rejected(void) {
    uint32_t slot = 0;
    size_t count = 0;
    const uint32_t* slots = NULL;
    linkstead_estimate estimate;
    linkstead_sample sample;
    expect_from_all(NULL, LINKSTEAD_STATUS_NULL_POINTER);
    EXPECT(NULL_POINTER, linkstead_poll(NULL, receive, NULL));
    EXPECT(NULL_POINTER, linkstead_cancel(NULL, 1));
    EXPECT(NULL_POINTER, linkstead_free(NULL));
    EXPECT(NULL_POINTER, linkstead_clock_new(20, NULL));
    EXPECT(NULL_POINTER, linkstead_clock_observe(NULL, 0, 1, 1, 0));
    EXPECT(NULL_POINTER, linkstead_clock_observe_reply(NULL, 0, 1));
    EXPECT(NULL_POINTER, linkstead_clock_estimate(NULL, 0, &estimate));
    EXPECT(NULL_POINTER, linkstead_clock_free(NULL));
    EXPECT(NULL_POINTER, linkstead_predictor_new(NULL));
    EXPECT(NULL_POINTER, linkstead_predictor_predict(NULL, 1, &slot));
    EXPECT(NULL_POINTER, linkstead_predictor_reconcile(NULL, 1));
    EXPECT(NULL_POINTER, linkstead_predictor_pending(NULL, &slots, &count));
    EXPECT(NULL_POINTER, linkstead_predictor_free(NULL));
    EXPECT(NULL_POINTER, linkstead_interpolation_new(NULL));
    EXPECT(NULL_POINTER, linkstead_interpolation_add(NULL, 1, 1, &slot));
    EXPECT(NULL_POINTER, linkstead_interpolation_sample(NULL, 0, &sample));
    EXPECT(NULL_POINTER, linkstead_interpolation_free(NULL));
}

static void unreadable_options_create_no_client(void) {
    linkstead_client* client = NULL;
    linkstead_options options = {.size = sizeof options};
    EXPECT(NULL_POINTER, linkstead_connect(NULL, &client));
    EXPECT(NULL_POINTER, linkstead_connect(&options, &client));
    options.url = "\xff";
    EXPECT(INVALID_ARGUMENT, linkstead_connect(&options, &client));
    options.url = "";
    EXPECT(NULL_POINTER, linkstead_connect(&options, NULL));
    options.size = 0;
    EXPECT(INVALID_ARGUMENT, linkstead_connect(&options, &client));
    CHECK(client == NULL);
}

static void invalid_url_fails_each_waiting_operation(void) {
    record seen = start("gopher://nowhere");
    uint64_t id = 0;
    EXPECT(NOT_CONNECTED, linkstead_notify(seen.client, 1, 1, empty));
    for (int count = 0; count < 1024; ++count)
        EXPECT(OK, linkstead_request(seen.client, 1, 1, empty, 0, &id));
    EXPECT(BUSY, linkstead_request(seen.client, 1, 1, empty, 0, &id));
    EXPECT(OK, linkstead_cancel(seen.client, id));
    poll_until(&seen, &seen.closed);
    CHECK(seen.failed == 1023 && seen.cause == LINKSTEAD_ERROR_KIND_INVALID);
    expect_from_all(seen.client, LINKSTEAD_STATUS_CLOSED);
    EXPECT(OK, linkstead_free(seen.client));
}

static void open_client_rejects_bad_arguments(const char* url) {
    static uint8_t large[3 << 20];
    const uint32_t seat = 0;
    record seen = start(url);
    uint64_t id = 0;
    poll_until(&seen, &seen.connected);
    EXPECT(NULL_POINTER, linkstead_poll(seen.client, NULL, NULL));
    EXPECT(NULL_POINTER, linkstead_request(seen.client, 1, 1, empty, 0, NULL));
    EXPECT(NULL_POINTER, linkstead_request(seen.client, 1, 1, (linkstead_bytes){NULL, 1}, 0, &id));
    EXPECT(NULL_POINTER, linkstead_provide_token(seen.client, NULL));
    EXPECT(INVALID_ARGUMENT,
           linkstead_request(seen.client, 1, 1, (linkstead_bytes){large, SIZE_MAX}, 0, &id));
    EXPECT(TOO_LARGE, linkstead_notify(seen.client, 1, 1, (linkstead_bytes){large, sizeof large}));
    EXPECT(UNKNOWN_ID, linkstead_provide_token(seen.client, "unrequested"));
    EXPECT(UNKNOWN_ID, linkstead_cancel(seen.client, 77));
    EXPECT(OK, linkstead_request(seen.client, 1, 1, (linkstead_bytes){large, sizeof large}, 0, &id));
    EXPECT(UNKNOWN_ID, linkstead_match_input(seen.client, id, empty, LINKSTEAD_NEWEST_TICK, NULL, &id));
    EXPECT(UNKNOWN_ID, linkstead_request_numbered(seen.client, id, &id));
    EXPECT(UNKNOWN_ID, linkstead_match_receive_packets(seen.client, 77));
    EXPECT(UNKNOWN_ID, linkstead_match_send_packet(seen.client, id, 0, empty, 0, NULL, 0));
    EXPECT(INVALID_ARGUMENT, linkstead_match_send_packet(seen.client, id, 0, empty, 8, NULL, 0));
    EXPECT(INVALID_ARGUMENT, linkstead_match_send_packet(seen.client, id, 0, empty, 0, &seat, 1));
    EXPECT(INVALID_ARGUMENT, linkstead_match_send_packet(seen.client, id, 0, empty, LINKSTEAD_PACKET_TO_SEATS,
                                                         &seat, SIZE_MAX));
    EXPECT(NULL_POINTER,
           linkstead_match_send_packet(seen.client, id, 0, empty, LINKSTEAD_PACKET_TO_SEATS, NULL, 1));
    EXPECT(OK, linkstead_close(seen.client));
    expect_from_all(seen.client, LINKSTEAD_STATUS_CLOSED);
    poll_until(&seen, &seen.closed);
    CHECK(seen.failed == 1 && seen.cause == LINKSTEAD_ERROR_KIND_CLOSED);
    EXPECT(CLOSED, linkstead_poll(seen.client, receive, &seen));
    EXPECT(OK, linkstead_free(seen.client));
}

int main(int count, char** arguments) {
    CHECK(count == 2 && linkstead_abi_version() == LINKSTEAD_ABI_VERSION);
    CHECK(strcmp(linkstead_status_text(-5), "unknown status") == 0);
    null_objects_are_rejected();
    unreadable_options_create_no_client();
    invalid_url_fails_each_waiting_operation();
    open_client_rejects_bad_arguments(arguments[1]);
    return 0;
}
