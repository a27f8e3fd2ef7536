/* The JSON writer. */
#include <cli/json.h>
#include <test/check.h>

static char output[256];

static struct json writer(void)
{
    return (struct json){.out = fmemopen(output, sizeof output, "w")};
}

static void test_nesting(void)
{
    struct json j = writer();
    json_object(&j, NULL);
    json_array(&j, "a");
    json_int(&j, NULL, INT64_MIN);
    json_object(&j, NULL);
    json_end(&j);
    json_string(&j, NULL, NULL);
    json_end(&j);
    json_bool(&j, "b", true);
    json_end(&j);
    fclose(j.out);
    CHECK_STRING(output, "{\"a\":[-9223372036854775808,{},null],\"b\":true}\n");
}

static void test_text_stays_text(void)
{
    static const char text[] = "\"\\\n\0 \xc3\xa9 \xc0\x80 \xed\xa0\x80 \xe2";
    struct json j = writer();
    json_text(&j, NULL, text, sizeof text - 1);
    fclose(j.out);
    CHECK_STRING(output, "\"\\\"\\\\\\n\\u0000 \xc3\xa9 \\ufffd\\ufffd \\ufffd\\ufffd\\ufffd \\ufffd\"\n");
}

int main(void)
{
    RUN(test_nesting);
    RUN(test_text_stays_text);
    return 0;
}
