package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// vectors tests go-redis' helpers for vector fields and vector sets over RESP2 and RESP3, and then adds and searches
// vectors for the duration t.long.
func vectors(t task) error {
	for _, protocol := range []int{2, 3} {
		c, err := t.connect(protocol)
		if err != nil {
			return err
		}
		err = all(func() error { return fieldHelpers(t, c) }, func() error { return setHelpers(t, c) })
		if err == nil && t.long > 0 && protocol == 3 {
			err = findEachVector(t, c)
		}
		if err = errors.Join(err, c.Close()); err != nil {
			return fmt.Errorf("RESP%d: %w", protocol, err)
		}
	}
	return nil
}

func blob(numbers ...float32) (b []byte) {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(n))
	}
	return b
}

func createVectorIndex(t task, c *redis.Client, name string, args redis.FTVectorArgs) error {
	return c.FTCreate(t.ctx, name, &redis.FTCreateOptions{Prefix: []any{name + ":"}},
		&redis.FieldSchema{FieldName: "v", FieldType: redis.SearchFieldTypeVector, VectorArgs: &args},
		&redis.FieldSchema{FieldName: "n", FieldType: redis.SearchFieldTypeNumeric}).Err()
}

// nearest runs a vector query and returns, as text, the number of matches followed by each key and its distance. The
// query must name the distance field "d".
func nearest(t task, c *redis.Client, index, query string, vector []byte) (string, error) {
	found, err := c.FTSearchWithArgs(t.ctx, index, query, &redis.FTSearchOptions{
		Params: map[string]any{"b": vector}, Return: []redis.FTSearchReturn{{FieldName: "d"}},
		SortBy: []redis.FTSearchSortBy{{FieldName: "d", Asc: true}},
	}).Result()
	got := strconv.Itoa(found.Total)
	for _, doc := range found.Docs {
		got += " " + doc.ID + " " + doc.Fields["d"]
	}
	return got, err
}

// fieldHelpers tests vector searches with each kind of index. An expected result is the number of matches, followed by
// each key and its squared distance from the query.
func fieldHelpers(t task, c *redis.Client) (err error) {
	for i := range 5 {
		err = errors.Join(err, c.HSet(t.ctx, "v:"+strconv.Itoa(i), "v", blob(float32(i), 0), "n", i).Err())
	}
	finds := func(query, want string) error {
		got, err := nearest(t, c, "v", query, blob(2.75, 0))
		return errors.Join(err, equal(query, got, want))
	}
	for _, args := range []redis.FTVectorArgs{
		{FlatOptions: &redis.FTFlatOptions{Type: "FLOAT32", Dim: 2, DistanceMetric: "L2", BlockSize: 100}},
		{HNSWOptions: &redis.FTHNSWOptions{Type: "FLOAT32", Dim: 2, DistanceMetric: "L2", EFRunTime: 20}},
		{VamanaOptions: &redis.FTVamanaOptions{Type: "FLOAT32", Dim: 2, DistanceMetric: "L2", Compression: "LVQ8"}},
	} {
		err = errors.Join(err, createVectorIndex(t, c, "v", args),
			finds("*=>[KNN 2 @v $b AS d]", "2 v:3 0.0625 v:2 0.5625"),
			finds("@n:[0 1]=>[KNN 1 @v $b AS d]", "1 v:1 3.0625"),
			finds("@v:[VECTOR_RANGE 1 $b]=>{$YIELD_DISTANCE_AS: d}", "2 v:3 0.0625 v:2 0.5625"))
		info, infoErr := c.FTInfo(t.ctx, "v").Result()
		err = errors.Join(err, infoErr, equal("memory", info.VectorIndexSzMB > 0, true),
			c.FTDropIndex(t.ctx, "v").Err())
	}
	return err
}

func setHelpers(t task, c *redis.Client) error {
	floats, east := &redis.VAddArgs{NoQuant: true}, &redis.VectorRef{Name: "east"}
	err := errors.Join(
		replied(c.VAddWithArgs(t.ctx, "set", "east", &redis.VectorValues{Val: []float64{1, 0}}, floats), "true"),
		replied(c.VAddWithArgs(t.ctx, "set", "north", &redis.VectorFP32{Val: blob(0, 2)}, floats), "true"),
		replied(c.VAddWithArgs(t.ctx, "set", "west", &redis.VectorFP32{Val: blob(-1, 0)}, floats), "true"),
		replied(c.VAdd(t.ctx, "bytes", "a", &redis.VectorFP32{Val: blob(1, 2, 3)}), "true"),
		replied(c.VCard(t.ctx, "set"), "3"),
		replied(c.VDim(t.ctx, "bytes"), "3"),
		replied(c.VEmb(t.ctx, "set", "north", false), "[0 2]"),
		replied(c.VSim(t.ctx, "set", &redis.VectorValues{Val: []float64{3, 1}}), "[east north west]"),
		replied(c.VSimWithScores(t.ctx, "set", east), "[{east 1} {north 0.5} {west 0}]"),
		replied(c.VSetAttr(t.ctx, "set", "west", map[string]int{"year": 2020}), "true"),
		replied(c.VGetAttr(t.ctx, "set", "west"), `{"year":2020}`),
		replied(c.VSimWithArgs(t.ctx, "set", east, &redis.VSimArgs{Filter: ".year > 2000", EF: 50}), "[west]"),
		replied(c.VSimWithArgsWithScoresWithAttribs(t.ctx, "set", east, &redis.VSimArgs{Count: 1}), "[{east 1 <nil>}]"),
		replied(c.VClearAttributes(t.ctx, "set", "west"), "true"),
		replied(c.VRange(t.ctx, "set", "(east", "+", 9), "[north west]"),
		replied(c.VRandMember(t.ctx, "bytes"), "a"),
		c.VLinks(t.ctx, "set", "east").Err(),
		c.VLinksWithScores(t.ctx, "set", "east").Err(),
		replied(c.VRem(t.ctx, "set", "west"), "true"),
		replied(c.VIsMember(t.ctx, "set", "west"), "false"),
	)

	info, infoErr := c.VInfo(t.ctx, "set").Result()
	return errors.Join(err, infoErr, equal("VINFO", fmt.Sprint(info["quant-type"], " ", info["size"]), "f32 2"))
}

// findEachVector adds vectors to a search index and a vector set. After each acknowledged write, it checks that both
// return the new vector as its own nearest neighbour.
func findEachVector(t task, c *redis.Client) error {
	numbers := make([]float32, 32)
	err := createVectorIndex(t, c, "log",
		redis.FTVectorArgs{HNSWOptions: &redis.FTHNSWOptions{Type: "FLOAT32", Dim: len(numbers), DistanceMetric: "L2"}})

	for n, end := 1, time.Now().Add(t.long); err == nil && time.Now().Before(end); n++ {
		for i := range numbers {
			numbers[i] = rand.Float32() - 0.5
		}
		name, v := "log:"+strconv.Itoa(n), &redis.VectorFP32{Val: blob(numbers...)}

		err = all(func() error {
			return until(t.ctx, func() (bool, error) {
				err := errors.Join(c.HSet(t.ctx, name, "v", v.Val).Err(), c.VAdd(t.ctx, "log", name, v).Err())
				return err == nil, err
			})
		}, func() error {
			return until(t.ctx, func() (bool, error) {
				inIndex, err1 := nearest(t, c, "log", "*=>[KNN 1 @v $b AS d]", v.Val)
				inSet, err2 := c.VSimWithArgs(t.ctx, "log", v, &redis.VSimArgs{Count: 1}).Result()
				count, err3 := c.VCard(t.ctx, "log").Result()
				if err := errors.Join(err1, err2, err3); err != nil {
					return false, err
				}
				return true, equal("found", fmt.Sprint(inIndex, inSet, count), fmt.Sprintf("1 %s 0[%[1]s] %d", name, n))
			})
		})
	}
	return err
}
