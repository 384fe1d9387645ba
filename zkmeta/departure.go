package zkmeta

import "encoding/json"

// Departure says that a replica has no record of LeaderEpoch or a later epoch, because its broker had left by then. A partition's state
// znode stores these, so that an election knows which records an absent replica cannot have.
type Departure struct {
	Broker      int32
	LeaderEpoch int32
	// BrokerEpoch identifies the broker's last registration; see Admissions. The departure is void once the broker has another one.
	BrokerEpoch int64
}

// numbersPerDeparture is the number of a Departure's fields. The znode has the fields of all departures in one flat list, which is
// quick to read.
const numbersPerDeparture = 3

func flattenDepartures(all []Departure) (numbers []int64) {
	for _, d := range all {
		numbers = append(numbers, int64(d.Broker), int64(d.LeaderEpoch), d.BrokerEpoch)
	}
	return numbers
}

// decodeDepartures reads that list. It returns nil for anything else, because a state is valid without departures.
func decodeDepartures(raw json.RawMessage) (all []Departure) {
	var numbers []int64
	if err := json.Unmarshal(raw, &numbers); err != nil || len(numbers)%numbersPerDeparture != 0 {
		return nil
	}
	for ; len(numbers) > 0; numbers = numbers[numbersPerDeparture:] {
		d := Departure{Broker: int32(numbers[0]), LeaderEpoch: int32(numbers[1]), BrokerEpoch: numbers[2]}
		if int64(d.Broker) != numbers[0] || int64(d.LeaderEpoch) != numbers[1] {
			return nil
		}
		all = append(all, d)
	}
	return all
}
