/* Finds the literal words of a shell command line, so that the files they name can travel with a job. */
#include "../private.h"

#define DELIMITERS " \t\n|&;<>()"

static const char *word_end(const char *at)
{
    for (char quote = 0; *at && (quote || !strchr(DELIMITERS, *at)); at++) {
        if (*at == '\\' && quote != '\'' && at[1])
            at++;
        else if (quote ? *at == quote : *at == '\'' || *at == '"')
            quote = (char)(quote ? 0 : *at);
    }
    return at;
}

static bool precedes_code(const struct shell_word *word)
{
    static const char *const words[] = {"sh",   "lua",   "exec",  "time", "if", "then",
                                        "else", "while", "until", "do",   "{",  "!"};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strlen(words[i]) == word->bytes && memcmp(words[i], word->at, word->bytes) == 0)
            return true;
    return word->at[sched_name_span(word->at)] == '=';
}

bool shell_word_next(const char *line, struct shell_word *word)
{
    do {
        const char *at = word->at ? word->at + word->bytes : line;
        enum word_role role = !word->at || (word->role == WORD_CODE && precedes_code(word)) ? WORD_CODE : WORD_ARGUMENT;
        for (; *at && strchr(DELIMITERS, *at); at++) {
            if (at[0] == '<' && at[1] == '<') /* a here-document is text */
                return false;
            const bool redirects = *at == '>' || *at == '<';
            if (redirects && at[1] == '&')
                role = WORD_DESCRIPTOR;
            else if (redirects)
                role = *at == '>' ? WORD_OUTPUT : WORD_ARGUMENT;
            else if (strchr("\n|&;(", *at) && role != WORD_DESCRIPTOR)
                role = WORD_CODE;
        }
        if (!*at)
            return false;
        *word = (struct shell_word){at, (size_t)(word_end(at) - at), role};
    } while (word->role == WORD_DESCRIPTOR || strcspn(word->at, "'\"\\$`*?[~") < word->bytes);
    return true;
}
