package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// documents tests go-redis' JSON and search helpers over RESP2 and RESP3, and then adds and searches documents for the
// duration t.long.
func documents(t task) error {
	for _, protocol := range []int{2, 3} {
		c, err := t.connect(protocol)
		if err != nil {
			return err
		}
		err = all(func() error { return jsonHelpers(t, c) }, func() error { return searchHelpers(t, c) })
		if err == nil && t.long > 0 && protocol == 3 {
			err = findEach(t, c)
		}
		if err = errors.Join(err, c.Close()); err != nil {
			return fmt.Errorf("RESP%d: %w", protocol, err)
		}
	}
	return nil
}

// replied returns an error unless cmd succeeded and its result, formatted by fmt.Sprint, equals want.
func replied[T any](cmd interface {
	Result() (T, error)
	Name() string
}, want string) error {
	got, err := cmd.Result()
	return errors.Join(err, equal(cmd.Name(), fmt.Sprint(got), want))
}

func jsonHelpers(t task, c *redis.Client) error {
	return errors.Join(
		replied(c.JSONSet(t.ctx, "doc", "$", `{"name":"fox","n":1,"list":[1,2],"in":{"n":2.5}}`), "OK"),
		replied(c.JSONGet(t.ctx, "doc", "$..n"), "[1,2.5]"),
		replied(c.JSONNumIncrBy(t.ctx, "doc", "$..n", 2), "[3,4.5]"),
		replied(c.JSONArrAppend(t.ctx, "doc", "$.list", 3, `"x"`), "[4]"),
		replied(c.JSONArrIndex(t.ctx, "doc", "$.list", `"x"`), "[3]"),
		replied(c.JSONArrPop(t.ctx, "doc", "$.list", -1), `["x"]`),
		replied(c.JSONArrTrim(t.ctx, "doc", "$.none"), "[]"),
		replied(c.JSONObjKeys(t.ctx, "doc", "$.in"), "[[n]]"),
		replied(c.JSONMerge(t.ctx, "doc", "$", `{"in":null}`), "OK"),
		replied(c.JSONClear(t.ctx, "doc", "$.list"), "1"),
		replied(c.JSONDel(t.ctx, "doc", "$.name"), "1"),
		replied(c.JSONMSet(t.ctx, "other", "$", `{"n":9}`), "OK"),
		replied(c.JSONMGet(t.ctx, "$.n", "doc", "other", "none"), "[[3] [9] <nil>]"),
		replied(c.JSONGet(t.ctx, "doc"), `{"list":[],"n":3}`), // The last member took the place of the deleted one.
	)
}

// searchHelpers tests go-redis' helpers for search commands. An expected result is the number of matches, followed by
// each document's key and title. item:2 fails to be indexed, because its price is not a number.
func searchHelpers(t task, c *redis.Client) error {
	finds := func(query string, o redis.FTSearchOptions, want string) error {
		found, err := c.FTSearchWithArgs(t.ctx, "items", query, &o).Result()
		got := strconv.Itoa(found.Total)
		for _, doc := range found.Docs {
			got += fmt.Sprint(" ", doc.ID, " ", doc.Fields["title"])
		}
		return errors.Join(err, equal(query, got, want))
	}

	byPrice := []redis.FTSearchSortBy{{FieldName: "price", Asc: true}}
	err := errors.Join(
		c.HSet(t.ctx, "item:0", "title", "running shoes", "tag", "new,sport", "price", 30, "at", "13.4,52.5").Err(),
		replied(c.FTCreate(t.ctx, "items", &redis.FTCreateOptions{OnHash: true, Prefix: []any{"item:"}},
			&redis.FieldSchema{FieldName: "title", FieldType: redis.SearchFieldTypeText},
			&redis.FieldSchema{FieldName: "tag", FieldType: redis.SearchFieldTypeTag},
			&redis.FieldSchema{FieldName: "price", FieldType: redis.SearchFieldTypeNumeric, Sortable: true},
			&redis.FieldSchema{FieldName: "at", FieldType: redis.SearchFieldTypeGeo}), "OK"),
		c.HSet(t.ctx, "item:1", "title", "run", "tag", "sport", "price", 20).Err(),
		c.HSet(t.ctx, "item:2", "title", "a book", "price", "unknown").Err(),
		finds("run", redis.FTSearchOptions{SortBy: byPrice}, "2 item:1 run item:0 running shoes"),
		finds("@tag:{$t}", redis.FTSearchOptions{Params: map[string]any{"t": "new"}, WithScores: true},
			"1 item:0 running shoes"),
		finds("@at:[13 52 100 km]", redis.FTSearchOptions{NoContent: true}, "1 item:0 "),
		finds("*", redis.FTSearchOptions{CountOnly: true}, "2"),
		replied(c.FT_List(t.ctx), "[items]"),
	)

	info, infoErr := c.FTInfo(t.ctx, "items").Result()
	return errors.Join(err, infoErr,
		equal("FT.INFO", fmt.Sprint(info.NumDocs, info.HashIndexingFailures, len(info.Attributes)), "2 1 4"),
		replied(c.FTDropIndex(t.ctx, "items"), "OK"))
}

// findEach adds documents for the duration t.long, and checks after each write that a search counts every acknowledged
// document.
func findEach(t task, c *redis.Client) error {
	err := c.FTCreate(t.ctx, "log", &redis.FTCreateOptions{OnJSON: true, Prefix: []any{"log:"}},
		&redis.FieldSchema{FieldName: "$.n", As: "n", FieldType: redis.SearchFieldTypeNumeric}).Err()
	for n, end := 1, time.Now().Add(t.long); err == nil && time.Now().Before(end); n++ {
		var found redis.FTSearchResult
		err = all(func() error {
			return until(t.ctx, func() (bool, error) {
				err := c.JSONSet(t.ctx, "log:"+strconv.Itoa(n), "$", map[string]int{"n": n}).Err()
				return err == nil, err
			})
		}, func() error {
			return until(t.ctx, func() (ok bool, err error) {
				found, err = c.FTSearch(t.ctx, "log", "@n:[1 +inf]").Result()
				return err == nil, err
			})
		}, func() error { return equal("documents", found.Total, n) })
	}
	return err
}
