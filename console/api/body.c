/*
 * body.c
 *	  The parts of an API request that are checked before they reach the database.
 *
 * PostgreSQL gets a body as it was sent, so numbers keep all digits.  But jsonb silently takes the
 * last of two equal names, and a gateway may have checked the first.  So the body is read here too,
 * which also enforces the limits before a connection is used.  This runs before authentication, and
 * has a fuzz target (test/fuzz/fuzz_api.c).
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "api/body.h"
#include "serve/json.h"
#include "text.h"
#include "utf8.h"

/* The shortest member of an object is "":0 */
#define MIN_MEMBER_BYTES 4

typedef struct Parser
{
	JsonInput	input;
	Body	   *body;			/* its members are a stack, with those of all open objects */
	char	   *free_string;	/* the unused part of body->strings */
} Parser;

static bool take_value(Parser *parser, int depth, BodyMember *member);
static bool take_object(Parser *parser, int depth);
static bool take_array(Parser *parser, int depth);
static const char *take_string(Parser *parser);
static bool take_number(Parser *parser);
static size_t take_any(JsonInput *input, const char *characters, size_t most);
static bool take_word(JsonInput *input, const char *word);
static int	compare_members(const void *a, const void *b);
static bool refuse(Parser *parser, const char *problem);
static bool refuse_size(Parser *parser, const char *problem);

/* Check that the data is one JSON value that has only one reading.  Call body_free() in any case. */
bool
body_parse(const char *data, size_t length, Body *body)
{
	const unsigned char *start = (const unsigned char *) data;
	Parser		parser = {{start, start + length}, body};
	BodyMember	outermost = {0};

	/* No string grows when it is decoded, and its quotes leave room for the zero byte */
	*body = (Body) {0};
	body->strings = parser.free_string = text_allocated(malloc(length + 1));
	body->members = text_allocated(malloc((length / MIN_MEMBER_BYTES + 1) * sizeof(BodyMember)));

	if (take_word(&parser.input, "\xEF\xBB\xBF"))
		refuse(&parser, "the body must not begin with a byte order mark");
	else if (take_value(&parser, 1, &outermost))
	{
		json_skip_space(&parser.input);
		if (parser.input.next < parser.input.end)
			refuse(&parser, "the body goes on after its JSON value");
	}
	body->type = outermost.type;
	body->offset = (size_t) (parser.input.next - start);
	return body->problem == NULL;
}

void
body_free(Body *body)
{
	free(body->strings);
	free(body->members);
}

/* Decode %XX in place.  Fails for any other percent sign, and unless the result is UTF-8 without zeros. */
bool
body_unescape(char *string)
{
	char	   *to = string;

	for (const char *from = string; *from != '\0'; from++, to++)
	{
		*to = *from;
		if (*from != '%')
			continue;
		if (!isxdigit((unsigned char) from[1]) || !isxdigit((unsigned char) from[2]))
			return false;
		*to = (char) strtol((char[]) {from[1], from[2], '\0'}, NULL, 16);
		if (*to == '\0')
			return false;
		from += 2;
	}
	*to = '\0';
	return utf8_is_valid(string);
}

/* Consume a value, and note its type and text in the member.  BODY_MAX_DEPTH ends the recursion. */
/* NOLINTBEGIN(misc-no-recursion) */
static bool
take_value(Parser *parser, int depth, BodyMember *member)
{
	JsonInput  *input = &parser->input;

	json_skip_space(input);
	if (input->next == input->end)
		return refuse(parser, "the body ends where JSON needs a value");
	member->type = (char) *input->next;
	if (json_take_token(input, '{') || json_take_token(input, '['))
	{
		if (depth > BODY_MAX_DEPTH)
			return refuse_size(parser, "the body is nested more than 32 levels deep");
		return member->type == '{' ? take_object(parser, depth) : take_array(parser, depth);
	}
	if (member->type == '"')
		member->value = take_string(parser);
	else if (take_word(input, "true"))
		member->value = "true";
	else if (take_word(input, "false"))
		member->value = "false";
	else
		return take_word(input, "null") || take_number(parser);
	return member->value != NULL;
}

/* Consume an object after its opening brace.  Only the outermost one leaves its members on the stack. */
static bool
take_object(Parser *parser, int depth)
{
	Body	   *body = parser->body;
	const char *outer_field = body->field;
	size_t		first = body->nmembers;

	if (json_take_token(&parser->input, '}'))
		return true;
	do
	{
		BodyMember *member = &body->members[body->nmembers];

		body->field = outer_field;
		*member = (BodyMember) {take_string(parser)};
		if (member->name == NULL)
			return false;
		body->field = member->name;
		if (!json_take_token(&parser->input, ':'))
			return refuse(parser, "a colon must follow the name of a field");
		body->nmembers++;
		if (!take_value(parser, depth + 1, member))
			return false;
	} while (json_take_token(&parser->input, ','));
	if (!json_take_token(&parser->input, '}'))
		return refuse(parser, "a comma or a closing brace must follow the value of a field");

	qsort(body->members + first, body->nmembers - first, sizeof(BodyMember), compare_members);
	for (size_t i = first + 1; i < body->nmembers; i++)
	{
		body->field = body->members[i].name;
		if (compare_members(&body->members[i - 1], &body->members[i]) == 0)
			return refuse(parser, "an object has the same field twice");
	}
	body->field = outer_field;
	if (depth > 1)
		body->nmembers = first;
	return true;
}

/* Consume an array after its opening bracket.  The outermost one is a batch of events. */
static bool
take_array(Parser *parser, int depth)
{
	size_t		count = 0;

	if (json_take_token(&parser->input, ']'))
		return true;
	do
	{
		BodyMember	element = {0};

		if (depth == 1 && ++count > BODY_MAX_EVENTS)
			return refuse_size(parser, "the batch has more than 1000 events");
		if (!take_value(parser, depth + 1, &element))
			return false;
	} while (json_take_token(&parser->input, ','));
	return json_take_token(&parser->input, ']') ||
		refuse(parser, "a comma or a closing bracket must follow an element of an array");
}
/* NOLINTEND(misc-no-recursion) */

/* Consume a string and return it decoded, or NULL */
static const char *
take_string(Parser *parser)
{
	char	   *string = parser->free_string;

	if (!json_take_string(&parser->input, string, (size_t) (parser->input.end - parser->input.next)))
	{
		refuse(parser, "a string must be in double quotes, and be valid UTF-8 without U+0000 or unescaped "
			   "control characters");
		return NULL;
	}
	parser->free_string += strlen(string) + 1;
	return string;
}

/* Consume a number.  Its exponent is limited because PostgreSQL writes out all the zeros. */
static bool
take_number(Parser *parser)
{
	static const char digits[] = "0123456789";
	JsonInput  *input = &parser->input;
	const unsigned char *start = input->next;
	size_t		exponent = 0;
	bool		valid;

	take_any(input, "-", 1);
	valid = take_any(input, "0", 1) > 0 || take_any(input, digits, BODY_MAX_BYTES) > 0;
	if (valid && take_any(input, ".", 1) > 0)
		valid = take_any(input, digits, BODY_MAX_BYTES) > 0;
	if (valid && take_any(input, "eE", 1) > 0)
	{
		take_any(input, "+-", 1);
		exponent = take_any(input, digits, BODY_MAX_BYTES);
		valid = exponent > 0;
	}
	if (!valid)
		return refuse(parser, "a value is not valid JSON");
	if (input->next - start > BODY_MAX_NUMBER || exponent > 3)
		return refuse_size(parser, "a number has more than 1000 characters, or an exponent of more than 3 digits");
	return true;
}

/* Consume up to "most" characters that are in the given set, and return their number */
static size_t
take_any(JsonInput *input, const char *characters, size_t most)
{
	size_t		count = 0;

	for (; count < most && input->next < input->end; count++, input->next++)
		if (*input->next == '\0' || strchr(characters, *input->next) == NULL)
			break;
	return count;
}

/* Consume this word if it is next */
static bool
take_word(JsonInput *input, const char *word)
{
	size_t		length = strlen(word);

	if ((size_t) (input->end - input->next) < length || memcmp(input->next, word, length) != 0)
		return false;
	input->next += length;
	return true;
}

/* Order members by name, for qsort() */
static int
compare_members(const void *a, const void *b)
{
	return strcmp(((const BodyMember *) a)->name, ((const BodyMember *) b)->name);
}

/* Note why the body is refused, and return false */
static bool
refuse(Parser *parser, const char *problem)
{
	parser->body->problem = problem;
	return false;
}

/* The same for valid JSON that exceeds a limit */
static bool
refuse_size(Parser *parser, const char *problem)
{
	parser->body->exceeds_limit = true;
	return refuse(parser, problem);
}
